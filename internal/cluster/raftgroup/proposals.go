package raftgroup

import (
	"errors"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/command"
)

// A proposal passes through three lists until it is applied or lost. Raft.queue holds proposals that Raft
// has not accepted yet. Raft.stepped holds those accepted in this term, without an index yet. Raft.pending
// holds those with an index in the log of this replica.

// proposal is an entry that was proposed here.
type proposal struct {
	entry []byte
	w     Waiter
	early bool // notify w when this replica has stored the entry
}

// pending is a proposal with an index. Its waiter is nil if it was already notified.
type pending struct {
	index, term uint64
	w           Waiter
	size        int64 // size of the entry in bytes
}

// Propose adds an entry to the group's log. The host keeps entry, and raises its log time if necessary, so
// that it does not go back. If early is set, w must be an EarlyWaiter, and gets its answer before the
// majority has the entry. That is only for entries with a result that is known in advance.
//
// Propose returns false if there is no replica of the group here, or if another replica leads. If no leader
// is known, the entry waits for one, unless w allows only one term (OrderedWaiter).
func (h *Host) Propose(group uint32, entry []byte, w Waiter, early bool) bool {
	r := h.rafts[group]
	if r == nil || r.ledElsewhere() {
		return false
	}
	if term := onlyTerm(w); term != 0 && (term != r.term || r.role != raft.StateLeader) {
		return false
	}
	if _, ok := command.TransactionOf(entry); ok && r.c.Locks != nil {
		r.gate.queued = true
		r.noSpareUntil = h.now + noSpareMs
	}
	r.queue = append(r.queue, proposal{entry, w, early})
	r.queueBytes += int64(len(entry))
	r.waitingBytes += int64(len(entry))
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

// refuseOrdered refuses the queued proposals that allow only the term which has ended.
func (r *Raft) refuseOrdered() {
	r.queue = slices.DeleteFunc(r.queue, func(p proposal) bool {
		if onlyTerm(p.w) == 0 {
			return false
		}
		r.queueBytes -= int64(len(p.entry))
		r.waitingBytes -= int64(len(p.entry))
		r.fail(p.w, ErrNotLeader)
		return true
	})
	if len(r.queue) == 0 {
		r.blockedSince = 0
	}
}

// Redirect refuses proposals that wait for a leader, if another replica now leads. Call it when
// Machine.Refusal can name that leader.
func (h *Host) Redirect(group uint32) {
	if r := h.rafts[group]; r != nil && r.ledElsewhere() {
		r.failQueue(ErrNotLeader)
	}
}

// ledElsewhere reports whether another replica is known to lead.
func (r *Raft) ledElsewhere() bool {
	return r.role != raft.StateLeader && r.lead != 0 && !r.c.Forward
}

// endTerm is called at the end of a term. If this replica was the leader, it ends the leader's work.
func (r *Raft) endTerm(now uint64) {
	transferred := r.transferTerm == r.term && r.term != 0
	r.term = now
	r.c.Machine.Lease(0)
	r.failStepped()
	r.resetGate()
	r.refuseOrdered()
	r.commitNotices, r.large = r.commitNotices[:0], r.large[:0]
	r.firstAck = firstAck{}
	if transferred { // the next leader will be known in a moment, and can confirm the reads
		r.reads.restartRounds()
		return
	}
	r.reads.fail(r, ErrNotLeader)
}

func (r *Raft) fail(w Waiter, err error) {
	if w == nil {
		return
	}
	if errors.Is(err, ErrUnknown) {
		r.host.counters.Unknown++
	} else {
		r.host.counters.Refused++
	}
	w.Failed(r.c.Machine.Refusal(err))
}

// failStepped fails proposals that Raft has accepted in a term that is over.
func (r *Raft) failStepped() {
	for r.stepped.len() > 0 {
		p := r.stepped.pop()
		r.waitingBytes -= int64(len(p.entry))
		r.fail(p.w, ErrUnknown)
	}
}

// failUnknown fails a proposal that was taken out of Raft.pending with an unknown outcome.
func (r *Raft) failUnknown(p pending) {
	r.waitingBytes -= p.size
	r.fail(p.w, ErrUnknown)
}

// takePending returns the waiter of the committed entry at index, if it was proposed here. If another entry
// has that index, the proposal here is lost.
func (r *Raft) takePending(index, term uint64) Waiter {
	r.skipPending(index - 1)
	if r.pending.len() == 0 || r.pending.items()[0].index != index {
		return nil
	}
	p := r.pending.pop()
	r.waitingBytes -= p.size
	if p.term == term {
		return p.w
	}
	r.fail(p.w, ErrNotLeader)
	return nil
}

// skipPending fails the proposals up to index with an unknown outcome, because a snapshot has replaced
// these entries.
func (r *Raft) skipPending(index uint64) {
	for r.pending.len() > 0 && r.pending.items()[0].index <= index {
		r.failUnknown(r.pending.pop())
	}
}

// maxProposal is the maximum size of the entries that are proposed in one step.
const maxProposal = 1 << 20

// proposeSeal proposes the empty entry that seals the configuration, see sealed.
func (r *Raft) proposeSeal() {
	if !r.seal || r.role != raft.StateLeader || r.transferring != 0 {
		return
	}
	r.seal = r.rn.Propose(nil) != nil
}

// proposeQueued passes as many queued proposals to Raft as it accepts.
func (r *Raft) proposeQueued() {
	if r.role == raft.StateLeader {
		r.passGate()
	}
	for len(r.queue) > 0 {
		if r.role != raft.StateLeader && !(r.c.Forward && r.lead != 0) || r.transferring != 0 {
			r.blockedSince = cmpZero(r.blockedSince, r.host.now)
			return
		}
		n, size := 0, 0
		for n < len(r.queue) && (n == 0 || size+len(r.queue[n].entry) <= maxProposal) {
			e := r.queue[n].entry
			r.advanceStamp(e)
			setStampAt(e, r.c.StampAt, r.stamp)
			size += len(e)
			n++
		}
		proposals := r.share(r.queue[:n])
		batch := make([]raftpb.Entry, len(proposals))
		entries := make([]*raftpb.Entry, len(proposals))
		for i, p := range proposals {
			batch[i].Data = p.entry
			entries[i] = &batch[i]
		}
		err := r.rn.Step(&raftpb.Message{
			Type:    raftpb.MsgProp.Enum(),
			From:    proto.Uint64(r.c.Hard.Replica),
			Entries: entries,
		})
		if err != nil { // too many uncommitted entries, or a leadership transfer: try again later
			r.blockedSince = cmpZero(r.blockedSince, r.host.now)
			return
		}
		r.blockedSince = 0
		r.waitingBytes -= int64(size)
		if r.role == raft.StateLeader && !r.c.Forward { // otherwise another replica will answer them
			for _, p := range proposals {
				r.stepped.push(p)
				r.waitingBytes += int64(len(p.entry))
			}
		}
		r.queue = slices.Delete(r.queue, 0, n)
		r.gate.passed = max(r.gate.passed-n, 0)
		r.queueBytes -= int64(size)
	}
}

func stampAt(entry []byte, at int) int64 { return int64(le.Uint64(entry[at:])) }

func setStampAt(entry []byte, at int, stamp int64) {
	le.PutUint64(entry[at:], uint64(stamp))
}

// cmpZero returns v, or otherwise if v is 0.
func cmpZero(v, otherwise int64) int64 {
	if v == 0 {
		return otherwise
	}
	return v
}

// failLostProposals fails proposals of a lost leadership with an unknown outcome. This replica may
// lead again in the meantime, and another leader may have overwritten the entries here.
func (r *Raft) failLostProposals() {
	r.failLostAt = 0
	for r.pending.len() > 0 && (r.role != raft.StateLeader || r.pending.items()[0].term != r.term) {
		r.failUnknown(r.pending.pop())
	}
}

func (r *Raft) failQueue(err error) {
	r.resetGate()
	for i := range r.queue {
		r.fail(r.queue[i].w, err)
	}
	r.waitingBytes -= r.queueBytes
	r.queue = nil
	r.queueBytes = 0
	r.blockedSince = 0
}
