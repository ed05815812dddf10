package pipeline

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
)

// This file decides when a connection becomes serial, which means that its commands run as jobs.
//
// Normally, a queue's calls are cheap and independent, but some sequences of commands force them to
// wait: a long read between writes, a push after a write to another partition, or a command next to
// a script. A pipeline that keeps alternating between such commands would need a round trip for each
// of them.
//
// To avoid this, a connection becomes serial once it has to wait for its own requests. That requires
// one wait for the queues to drain. No further waits are necessary, because a job can contain any
// mix of commands:
//
//   - While a write is pending in a queue, all of the queue's calls, including the reads, form a
//     single stream.
//   - Otherwise, the waiting reads are combined into one bundle, which does not need a log entry.
//
// Commands with keys in one partition stay in that partition's queue, so that they do not need the
// coordinator, whose capacity does not grow with the cluster. They move to the shared queue only for
// as long as the pipeline contains requests that must be ordered across partitions, which are
// scripts, transactions, messages, cross-partition commands, pushes that follow other writes, and
// commands that follow a write that returns data.
//
// In the following example, the second HSET would have to wait behind an HGETALL that is itself
// waiting, so the connection becomes serial at that point. Brackets denote bundles.
//
//	HSET h f 1; HGETALL h; HSET h f 2; HGETALL h; EVAL ...; GET a
//
//	partition 1:    HSET ─▶ HGETALL ─▶ [HSET, HGETALL]
//	shared queue:                                      ─▶ EVAL [GET]
//
// Jobs use more CPU time than direct writes, and the commands in a job fail together. A connection
// therefore stays serial only as long as that saves round trips, and any failure returns it to
// normal. See docs/design/routing.md.

const (
	// serialCommands is the number of consecutive commands that have no need for jobs, or for the
	// shared queue, after which a connection stops using them.
	serialCommands = 256
	// A pipeline of only short reads and writes has to wait only around long runs of reads, and it
	// is much cheaper without jobs. It therefore becomes serial only when maxPlainWaits waits have
	// accumulated in one queue, and it then stays serial for plainSerialCommands commands.
	maxPlainWaits       = 4
	plainSerialCommands = 4096
)

// serialState tracks whether a connection is serial. It is reset when the connection becomes idle
// and after a failure.
type serialState struct {
	// jobs is the number of further commands for which the connection is serial, and shared is how
	// many of them use the shared queue.
	jobs, shared int
	shape        shape // shape of the last serial command, or plain
	// wrote is set once a write has been sent. The first write is never a job. If the cluster cannot
	// commit, the connection finds out before it has made any reads depend on writes.
	wrote bool
	// stalled is set once the connection has had to wait for all of its pending requests, provided
	// that none of them failed.
	stalled bool
	// localWaits counts how often waitsForLocalRead has paused the pipeline.
	localWaits int
}

// begin makes the connection serial for at least the next n commands.
func (s *serialState) begin(n int) { s.jobs = max(s.jobs, n) }

// share is like begin, and also sends those commands through the shared queue.
func (s *serialState) share(n int) {
	s.begin(n)
	s.shared = max(s.shared, n)
}

// serialize updates the connection's serial state for a new request, and adjusts the request's route
// if the connection is serial.
func (p *Pipeline) serialize(in *Arrival) {
	s := &p.serial
	// Keyless commands are never serial, and single-partition commands do not start serial mode here.
	if in.scope <= exclusive || (in.scope >= 0 && s.jobs == 0) {
		s.shape = plain
		return
	}
	alternates := in.shape != s.shape
	switch {
	// Consecutive messages are better off outside the queue, where they need no log entries.
	case in.shape == message && !alternates:
	case in.scope == allPartitions:
		s.share(serialCommands)
	// Outside the shared queue, this push would soon have to wait for other partitions again.
	case alternates && s.shared > 0 && in.FirstSpec().Pushes != command.NoPush:
		s.share(serialCommands)
	case alternates:
		s.begin(serialCommands)
	}
	in.serial = p.maySerialize(in)
	if in.serial && s.shared > 0 {
		in.scope = allPartitions
	}
	s.shape = in.shape
	s.jobs = max(s.jobs-1, 0)
	s.shared = max(s.shared-1, 0)
}

// maySerialize reports whether a request may share jobs, and therefore failures, with other requests.
func (p *Pipeline) maySerialize(in *Arrival) bool {
	switch {
	case in.AtLeader, in.blocks(), slices.ContainsFunc(in.Commands, differsInJob):
		return false
	case in.scope == allPartitions:
		return true
	case p.order.failed.includes(allPartitions):
		return false
	case in.writes:
		return p.serial.wrote
	}
	return p.mayFailWithWrites(in)
}

// mayFailWithWrites reports whether a read may be made to depend on a leader. Reads at the bounded
// and local consistency levels are expected to work without one, so they qualify only after the
// connection has seen that the cluster is working.
func (p *Pipeline) mayFailWithWrites(in *Arrival) bool {
	return in.Level < wire.Bounded || p.serial.stalled
}

// differsInJob reports whether a command must not share a batch of jobs with earlier requests. This
// applies to VEGA VERSION, which would not see their writes, and to commands that are not allowed
// in a transaction, which a job cannot execute.
func differsInJob(cmd request.Command) bool {
	return cmd.Spec.Role == command.RoleRejected || (cmd.Spec.Has(command.Unbatched) && !cmd.Spec.MayWrite())
}

// wouldStall reports whether a new request for a partition's queue would have to wait behind a call
// that is itself waiting. If so, it also makes the connection serial, and the request must arrive
// again after the pending requests have finished.
func (p *Pipeline) wouldStall(q *queue, in *Arrival) bool {
	last := q.tail
	if in.scope < 0 || in.serial || last == nil || last.link.prev == nil || last.continuesStream() {
		return false
	}
	// The request has to wait if it is a read behind a streamable write, or a write behind a read.
	alternates := last.mayStream()
	if in.writes {
		alternates = last.contents.writes == 0
	}
	if !alternates || !p.repliesFitLog() || !p.maySerialize(in) {
		return false
	}
	if in.shape != plain || !last.contents.plain {
		p.serial.begin(serialCommands)
		return true
	}
	// Each switch between streamable and other calls in the queue is one wait.
	waits := 0
	for c := last; c.link.prev != nil; c = c.link.prev {
		if c.stream.isEligible != c.link.prev.stream.isEligible {
			waits++
		}
	}
	if waits < maxPlainWaits {
		return false
	}
	p.serial.begin(plainSerialCommands)
	return true
}

// streamsRead reports whether a read on a serial connection should join the stream of pending writes
// in q. Its reply is then stored in the log, which allows the next call to name it as a predecessor.
func (p *Pipeline) streamsRead(q *queue, in *Arrival) bool {
	followsWrites := q.lastWrite != nil && q.tail.mayStream() && q.tail.mayBeAmongJobs()
	return followsWrites && p.repliesFitLog() && p.mayFailWithWrites(in)
}

// repliesFitLog reports whether recent replies have been small enough to be stored for a stream.
func (p *Pipeline) repliesFitLog() bool {
	return p.load.window.Largest <= request.MaxStreamedReplyBytes
}

// SerializesMessage reports whether the connection's next PUBLISH should be queued with its other
// requests. If so, the driver passes it to Arrive, and the message is delivered after the earlier
// writes have committed. Otherwise, the driver must wait for the pending requests and then publish
// the message itself.
func (p *Pipeline) SerializesMessage() bool {
	p.resetOldPipeline()
	p.InterruptReads()
	s := &p.serial
	if p.load.pending > 0 && s.shape != message {
		s.begin(1) // keeps the result stable if the driver has to wait and ask again
	}
	return s.jobs > 0
}
