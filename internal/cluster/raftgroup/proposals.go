package raftgroup

import (
	"cmp"
	"errors"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/prakashpandey/vegadb/internal/base/fifo"
	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// proposals holds the proposals of one replica until each has its outcome. A proposal passes through three
// lists: queue, stepped and pending.
type proposals struct {
	machine  Machine
	gate     Gate
	counters *stats.Raft

	// queue has the proposals that Raft has not accepted yet, except those that the gate delays. The first
	// ones have passed the gate; admitted is their number.
	queue    []Proposal
	admitted int
	// stepped has those that Raft has accepted in this term. They get their indexes in the same Work.
	stepped fifo.Queue[Proposal]
	// pending has those with an index in the log of this replica, in ascending order.
	pending fifo.Queue[pending]

	queueBytes   int // size of the entries in queue and in the gate
	waitingBytes int // size of the entries in stepped and pending
	// blockedSince is the time since which Raft accepts nothing from the queue; 0 if it is empty or moving.
	blockedSince int64
	// failLostAt is the time at which the pending proposals of a lost leadership fail; 0: there are none.
	failLostAt int64
}

// pending is a proposal with an index. Its waiter is nil if it has had an early answer.
type pending struct {
	index, term uint64
	w           Waiter
	size        int // of the entry, in bytes
}

// Propose adds an entry to the log of p.Group. The host keeps the entry, and a Packer may change it.
//
// Propose returns false if there is no replica of the group here, or if another replica leads. If no leader
// is known, the entry waits for one, unless its waiter allows only one term (OrderedWaiter).
func (h *Host) Propose(p Proposal) bool {
	r := h.replicas[p.Group]
	if r == nil || r.ledElsewhere() {
		return false
	}
	if term := onlyTerm(p.Waiter); term != 0 && (term != r.term || r.role != raft.StateLeader) {
		return false
	}
	if h.traits(p.Group, p.Entry).Urgent {
		r.spare.noneUntil = h.now + noSpareMs
	}
	r.proposals.queue = append(r.proposals.queue, p)
	r.proposals.queueBytes += len(p.Entry)
	r.markDirty()
	return true
}

// onlyTerm returns the only term in which the entry of w may be appended; 0: any.
func onlyTerm(w Waiter) uint64 {
	if ordered, ok := w.(OrderedWaiter); ok && !mutant.On(mutant.BatchInLaterTerm) {
		return ordered.OnlyInTerm()
	}
	return 0
}

// addFirst puts an entry without a waiter before all proposals of a new leader. entry may be nil.
func (q *proposals) addFirst(entry []byte) {
	if entry != nil {
		q.queue = slices.Insert(q.queue, 0, Proposal{Entry: entry})
		q.queueBytes += len(entry)
	}
}

// passGate lets the gate decide on the proposals that have arrived at a leader.
func (q *proposals) passGate(now int64) {
	if q.gate == nil {
		return
	}
	admitted, expired, reason := q.gate.Admit(q.queue[q.admitted:], now)
	q.queue = append(q.queue[:q.admitted], admitted...)
	q.admitted = len(q.queue)
	for _, p := range expired {
		q.refuse(p, reason)
	}
}

// resetGate returns the delayed proposals to the queue, because the end of the log is no longer known.
func (q *proposals) resetGate() {
	if q.gate != nil {
		q.queue = slices.Insert(q.queue, q.admitted, q.gate.Reset()...)
		q.admitted = 0
	}
}

// maxProposal is the maximum size of the entries that are proposed in one step.
const maxProposal = 1 << 20

// proposeSeal proposes the empty entry that seals the configuration: see Status.Sealed.
func (r *replica) proposeSeal() {
	if !r.seal || r.role != raft.StateLeader || r.transferring != 0 {
		return
	}
	r.seal = r.rn.Propose(nil) != nil
}

// proposeQueued passes as many queued proposals to Raft as it accepts.
func (r *replica) proposeQueued() {
	q := &r.proposals
	leads := r.role == raft.StateLeader
	if leads {
		q.passGate(r.host.now)
	}
	mayPropose := (leads || r.c.Forward && r.lead != 0) && r.transferring == 0
	for len(q.queue) > 0 {
		n, size := q.nextStep()
		if !mayPropose || !r.stepProposals(q.queue[:n]) {
			q.blockedSince = cmp.Or(q.blockedSince, r.host.now)
			return
		}
		q.blockedSince = 0
		q.queue = slices.Delete(q.queue, 0, n)
		q.admitted = max(q.admitted-n, 0)
		q.queueBytes -= size
	}
}

// nextStep returns how many proposals at the start of the queue Raft gets in one step, and their size.
func (q *proposals) nextStep() (n, size int) {
	for n < len(q.queue) && (n == 0 || size+len(q.queue[n].Entry) <= maxProposal) {
		size += len(q.queue[n].Entry)
		n++
	}
	return n, size
}

// stepProposals passes proposals to Raft in one message, so that they reach each follower in one message, too.
// Raft takes all or none. It refuses them while it has too many uncommitted entries.
func (r *replica) stepProposals(all []Proposal) (accepted bool) {
	if r.c.Packer != nil {
		all = r.c.Packer.Pack(all)
	}
	memory := make([]raftpb.Entry, len(all))
	entries := make([]*raftpb.Entry, len(all))
	for i, p := range all {
		memory[i].Data = p.Entry
		entries[i] = &memory[i]
	}
	err := r.rn.Step(&raftpb.Message{
		Type:    raftpb.MsgProp.Enum(),
		From:    proto.Uint64(r.c.Hard.Replica),
		Entries: entries,
	})
	if err == nil && !r.c.Forward { // otherwise the proposers learn the outcome from the Machine
		for _, p := range all {
			r.proposals.stepped.Push(p)
			r.proposals.waitingBytes += len(p.Entry)
		}
	}
	return err == nil
}

// take returns the waiter of the committed entry at index, if it was proposed here. If an entry of another term
// has that index, the proposal here can never be committed, and is refused.
func (q *proposals) take(index, term uint64) Waiter {
	q.skip(index - 1)
	if q.pending.Len() == 0 || q.pending.Items()[0].index != index {
		return nil
	}
	p := q.pending.Pop()
	q.waitingBytes -= p.size
	if p.term == term {
		return p.w
	}
	q.fail(p.w, ErrNotLeader)
	return nil
}

// Redirect refuses proposals that wait for a leader, if another replica now leads. Call it when
// Machine.Refusal can name that leader.
func (h *Host) Redirect(group uint32) {
	if r := h.replicas[group]; r != nil && r.ledElsewhere() {
		r.proposals.failQueue(ErrNotLeader)
	}
}

// ledElsewhere reports whether another replica is known to lead.
func (r *replica) ledElsewhere() bool {
	return r.role != raft.StateLeader && r.lead != 0 && !r.c.Forward
}

// endTerm is called at the end of a term. If this replica was the leader, it ends the leader's work.
func (r *replica) endTerm(now uint64) {
	transferred := r.transferTerm == r.term && r.term != 0
	r.term = now
	r.c.Machine.Lease(0)
	r.proposals.endTerm()
	r.commitNotices, r.large = r.commitNotices[:0], r.large[:0]
	r.spare.first = firstAck{}
	if transferred { // the next leader will be known in a moment, and can confirm the reads
		r.reads.restartRounds()
		return
	}
	r.reads.failAll(ErrNotLeader)
}

// endTerm fails the proposals that cannot outlive a term. The others in the queue wait for the next leader,
// and the pending ones for the entry that is committed at their index.
func (q *proposals) endTerm() {
	q.failStepped()
	q.resetGate()
	q.queue = slices.DeleteFunc(q.queue, func(p Proposal) bool {
		ordered := onlyTerm(p.Waiter) != 0
		if ordered {
			q.refuse(p, ErrNotLeader)
		}
		return ordered
	})
	if len(q.queue) == 0 {
		q.blockedSince = 0
	}
}

// expireProposals fails the proposals that have waited too long for a leader. It is called with each tick.
func (r *replica) expireProposals() {
	q, now := &r.proposals, r.host.now
	leads := r.role == raft.StateLeader
	if q.failLostAt != 0 && now > q.failLostAt {
		q.failLostAt = 0
		// This replica may lead again by now. Then only the proposals of its earlier terms are lost.
		for q.pending.Len() > 0 && (!leads || q.pending.Items()[0].term != r.term) {
			q.failUnknown(q.pending.Pop())
		}
	}
	switch {
	case len(q.queue) == 0 || leads:
	case r.ledElsewhere():
		q.failQueue(ErrNotLeader)
	case q.blockedSince != 0 && now-q.blockedSince > r.host.electionMs():
		q.failQueue(ErrTimeout)
	}
}

// failQueue refuses all proposals that Raft has not accepted.
func (q *proposals) failQueue(reason error) {
	q.resetGate()
	for _, p := range q.queue {
		q.refuse(p, reason)
	}
	q.queue = nil
	q.blockedSince = 0
}

// refuse fails a proposal that was taken out of the queue or the gate.
func (q *proposals) refuse(p Proposal, reason error) {
	q.queueBytes -= len(p.Entry)
	q.fail(p.Waiter, reason)
}

// failStepped fails the proposals that Raft has accepted in a term that is over.
func (q *proposals) failStepped() {
	for q.stepped.Len() > 0 {
		p := q.stepped.Pop()
		q.failUnknown(pending{w: p.Waiter, size: len(p.Entry)})
	}
}

// skip fails the pending proposals up to index, because a snapshot has replaced their entries. The snapshot
// does not show whether it includes them.
func (q *proposals) skip(index uint64) {
	for q.pending.Len() > 0 && q.pending.Items()[0].index <= index {
		q.failUnknown(q.pending.Pop())
	}
}

// failUnknown fails a proposal that Raft has accepted, with an unknown outcome.
func (q *proposals) failUnknown(p pending) {
	q.waitingBytes -= p.size
	q.fail(p.w, ErrUnknown)
}

func (q *proposals) fail(w Waiter, reason error) {
	if w == nil {
		return
	}
	if errors.Is(reason, ErrUnknown) {
		q.counters.Unknown++
	} else {
		q.counters.Refused++
	}
	w.Failed(q.machine.Refusal(reason))
}

// bytes returns the size of all entries that have no outcome yet.
func (q *proposals) bytes() int64 { return int64(q.queueBytes + q.waitingBytes) }
