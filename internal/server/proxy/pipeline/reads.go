package pipeline

import (
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file decides whether a node serves a read from its own replica, without making it a call.
//
// That is possible while the connection has no pending requests. The read then stays in the input
// buffer until its read barrier has passed, and the engine writes the reply directly to the output.
// A pipeline of reads is therefore almost as cheap as on a standalone node, and replies are produced
// only as fast as the client consumes them.
//
// A few reads that are interleaved with writes become calls anyway. It is cheaper to bundle them with
// the writes, because reads in a log entry do not need a read barrier.
//
// A follower also forwards the reads of a client that does not pipeline, as long as the partition is
// being written. The barrier would cost the same round trip, and would then have to wait until the
// follower has applied the latest writes. Sharing one barrier pays off only for many reads at a time.

// readRun tracks a connection's current run of consecutive reads.
type readRun struct {
	inInput bool // the current input contained a read
	mixed   bool // the last request that had to be forwarded followed a read
	length  int  // reads forwarded since then that this node could have served

	// requests counts the requests in the current input, and lastRequests those in the input before it.
	requests, lastRequests int
	awaitsBarrier          bool // the rest of the input is waiting for a read barrier
}

func (run *readRun) endInput() {
	run.inInput = false
	if run.requests > 0 && !run.awaitsBarrier {
		run.lastRequests = run.requests
		run.requests = 0
	}
}

const (
	// maxForwardedRun is the number of consecutive reads that may join a bundle of writes. Any further
	// reads wait for the writes to finish, and are then served locally.
	maxForwardedRun = request.MaxReadsInEntry
	// maxLocalWaits limits how many times one pipeline pauses in that way.
	maxLocalWaits = 2
)

// InterruptReads ends the current run of reads. The driver must call it for every command that stays
// pending without passing through Arrive. Otherwise, each read between two such commands would wait
// for a separate read barrier.
func (p *Pipeline) InterruptReads() {
	p.reads.mixed = p.reads.inInput
	p.reads.length = 0
}

// needsNoCall reports whether the local engine can serve a request without any help. It cannot query
// the leader for WATCH, record keys for client-side caching, or track indexes for SessionReads.
func needsNoCall(r *request.Request) bool {
	isPlainRead := r.Form == request.Single && r.FirstSpec().Kind == command.KindRead && r.FirstSpec().Wait == nil
	return isPlainRead && !r.AtLeader && r.Tracker == nil && r.Level != wire.SessionReads
}

// MayReadLocally reports whether the driver on a node should offer a request to its own engine before
// it passes the request to Arrive.
func (p *Pipeline) MayReadLocally(r *request.Request) bool {
	run := &p.reads
	// A read that has waited for its barrier stays here. Forwarding it would take a second round trip.
	hasWaited := run.awaitsBarrier
	run.awaitsBarrier = false
	if !needsNoCall(r) {
		return false
	}
	run.inInput = true
	return p.load.pending == 0 && !run.mixed && (hasWaited || !p.prefersLeader(r))
}

// RecordLocalRead reports that this node's engine has taken a read. If awaitsBarrier is set, the read
// has not been served yet, and the driver will offer it again.
func (p *Pipeline) RecordLocalRead(awaitsBarrier bool) {
	p.reads.awaitsBarrier = awaitsBarrier
	if !awaitsBarrier {
		p.reads.requests++
	}
	p.reads.length = 0
	p.indexes.reset() // the saved indexes do not cover this read
}

// prefersLeader reports whether r is a lone read that this follower should forward. A client is assumed
// not to pipeline if its previous request arrived alone. Large values are better read locally, and
// a client that has sent READONLY has chosen this node in order to relieve the leader.
func (p *Pipeline) prefersLeader(r *request.Request) bool {
	if r.FromReplicas {
		return false
	}
	isAlone := p.reads.lastRequests == 1 && p.reads.requests == 0
	if !isAlone || !needsNoCall(r) || r.Level > wire.Lease || p.load.window.Largest > budget.Prompt {
		return false
	}
	to := routeOf(r, p.env.Slots())
	return to.scope >= 0 && p.env.Follows(to.partition) && p.env.IsBeingWritten(to.partition)
}

// IsReadingLocally reports whether the next reads in the current input are likely to be served locally.
func (p *Pipeline) IsReadingLocally() bool { return p.reads.inInput && p.load.pending == 0 }

// waitsForLocalRead reports whether a read should wait for the pending requests, so that this node can
// then serve it. That is worthwhile only for a long run of reads.
func (p *Pipeline) waitsForLocalRead(in *Arrival) bool {
	isCandidate := needsNoCall(in.Request) && in.scope >= 0
	if !isCandidate || (!p.env.Leads(in.partition) && !p.env.Follows(in.partition)) {
		p.InterruptReads()
		return false
	}
	run := &p.reads
	run.length++
	// After this many consecutive reads, the pipeline no longer counts as a mix of reads and writes.
	if run.length >= maxForwardedRun {
		run.mixed = false
	}
	if run.length <= maxForwardedRun || p.load.pending == 0 || p.serial.localWaits >= maxLocalWaits {
		return false
	}
	p.serial.localWaits++
	return true
}
