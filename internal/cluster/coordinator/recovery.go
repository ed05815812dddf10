package coordinator

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/cluster/exchange"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
)

// This file implements recovery, which resolves the transaction batches that earlier coordinators
// left pending, that is, prepared but neither committed nor aborted. It relies on fencing: once a
// partition has applied a new coordinator's FENCE message, it rejects every PREPARE from an earlier
// coordinator. A participant that has not voted yes by then never will, so the replies to FENCE
// determine each batch's outcome. The coordinator then sends that outcome in a FINISH message.

// outcome is the result of resolving a pending batch.
type outcome uint8

const (
	undecided outcome = iota
	committed
	aborted
)

// decide determines the outcome of the pending batch id from its participants' replies to FENCE. A
// nil element stands for a reply that has not arrived yet.
//
// The batch is committed if any participant has already committed it, or if it is pending in all of
// them. It is aborted if some participant has neither prepared nor committed it. Otherwise it
// remains undecided until more replies arrive.
func decide(id txn.ID, replies []*txn.Reply) outcome {
	if mutant.On(mutant.SuccessorAborts) {
		return aborted // injected bug: a client may already have seen the batch succeed
	}
	var missingReply, unprepared bool
	for _, reply := range replies {
		switch {
		case reply == nil:
			missingReply = true
		// Shared lists the last batch that this partition committed together with each other
		// partition.
		case slices.Contains(reply.Shared, id):
			return committed
		case reply.Pending != id:
			unprepared = true
		}
	}
	switch {
	case mutant.On(mutant.SuccessorCommits): // injected bug: a partition may never have seen the batch
	case unprepared:
		return aborted
	case missingReply:
		return undecided // all may have voted yes, and a client may have seen the batch succeed
	}
	return committed
}

// fenceAll starts fencing each of the first n partitions, unless that has already been done in this
// epoch.
func (e *epoch) fenceAll(n int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.addParticipants(n)
}

// addParticipants implements fenceAll. e.mu must be held.
func (e *epoch) addParticipants(n int) {
	for partition := len(e.participants); partition < n; partition++ {
		e.participants = append(e.participants, &participant{term: e.node.Term(partition)})
		e.start(func() { e.fence(partition) })
	}
}

// fence sends FENCE to a partition and waits for the reply. It then finishes any pending batches
// whose outcome has become known.
func (e *epoch) fence(partition int) {
	reply, ok := e.sendFence(partition)
	if !ok {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	p := e.participants[partition]
	p.fence = &reply
	if !reply.Pending.IsZero() {
		p.undecided = true
		// The batch may involve a partition that was created by a split this node has not learned
		// about yet.
		e.addParticipants(slices.Max(reply.Participants) + 1)
	}
	e.finishDecided()
	e.notify()
}

// finishDecided sends FINISH for each pending batch whose outcome is known. e.mu must be held.
func (e *epoch) finishDecided() {
	for partition, p := range e.participants {
		if !p.undecided {
			continue
		}
		var replies []*txn.Reply
		for _, peer := range p.fence.Participants {
			replies = append(replies, e.participants[peer].fence)
		}
		if outcome := decide(p.fence.Pending, replies); outcome != undecided {
			p.undecided = false
			e.recovered.Add(1)
			e.finish(partition, p.fence.Pending, outcome == committed, nil)
		}
	}
}

// sendFence sends FENCE to a partition and returns its reply. It returns false if the epoch has
// ended.
func (e *epoch) sendFence(partition int) (txn.Reply, bool) {
	message := &txn.Fence{Epoch: e.number}
	request := exchange.Request{Kind: exchange.Fence, Partition: partition, Body: message.Append(nil)}
	return e.awaitReply(e.exchange.Start(request), request)
}

// recheckNewLeaders starts a recheck for each partition whose term has advanced.
func (e *epoch) recheckNewLeaders() {
	e.mu.Lock()
	defer e.mu.Unlock()
	for partition, p := range e.participants {
		if term := e.node.Term(partition); term > p.term {
			p.term = term
			p.rechecks++
			e.start(func() { e.recheck(partition, p) })
		}
	}
}

// recheck fences a partition again after a leader change, and aborts any batch that is still
// pending there even though the partition has confirmed its FINISH.
//
// This can happen with a weak fsync policy, where the FINISH entry is lost if a majority of the
// partition's replicas lose power. The batch's outcome is no longer known at that point. The
// partition therefore loses its part of the batch, just as it loses its other writes from that
// moment.
func (e *epoch) recheck(partition int, p *participant) {
	e.mu.Lock()
	// Wait until every FINISH has been confirmed. Otherwise, a batch that is simply still in
	// progress would look as if it had lost its FINISH.
	for !p.idle() {
		progress := e.nextProgress()
		e.mu.Unlock()
		select {
		case <-progress:
		case <-e.ctx.Done():
			return
		}
		e.mu.Lock()
	}
	e.mu.Unlock()
	reply, ok := e.sendFence(partition)

	e.mu.Lock()
	defer e.mu.Unlock()
	if ok && !reply.Pending.IsZero() {
		e.finish(partition, reply.Pending, false, nil)
	}
	p.rechecks--
	e.notify()
}
