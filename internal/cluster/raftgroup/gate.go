package raftgroup

import (
	"math"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
)

// A group refuses an entry that meets a lock when it is applied (ErrLocked). So that no client sees
// that, the leader delays such a proposal, and appends it directly after the batch's Finish:
//
//	proposed   Prepare(a)  SET a  SET b  Finish  Prepare(a)
//	log        Prepare(a)  SET b  Finish  SET a  Prepare(a)
//
// So batches cannot starve a write. The leader must know which batches can be pending at the end of its
// log. It computes that from the applied state and the messages in the rest of the log, which may come from
// earlier leaders. It counts a Prepare as a yes until it is applied.

// StreamWaiter is a Waiter whose entry must not overtake earlier ones of its stream.
type StreamWaiter interface {
	Waiter
	// Stream returns a comparable value, such as the client's connection; nil: the entry has no order.
	Stream() any
	// MayShare reports whether the entry may be a member of a shared one (shared.go), and whether it may
	// share the version of a key with other writes of its pipeline. All ops of a member must name their keys.
	MayShare() (entry, version bool)
}

// MaxLockWaitMs is how long a proposal waits for a batch. It is longer than a change of the coordinator, and
// shorter than monoclock.Tolerance, because the entry keeps its stamp. It is also shorter than the default
// timeout of clients and proxies, so that they learn that nothing was written.
const MaxLockWaitMs = 4000

// noIndex is the index of a message that has passed the gate, and is not in the log yet.
const noIndex = math.MaxUint64

// gate decides which proposals of a leader must wait.
type gate struct {
	tail    []loggedMessage  // the messages that are not applied yet, in the order of the log
	passed  int              // proposals at the start of Raft.queue that have passed
	queued  bool             // Raft.queue may have a message that has not passed
	applier *command.Applier // finds the keys of proposals

	delayed []delayedProposal // in the order of their arrival
	// The streams and idempotency keys of delayed. Their later entries wait, too.
	streams  map[any]struct{}
	sessions map[sessionWrite]struct{}
	awaited  []txn.ID // the open batches when delayed was last examined
}

type loggedMessage struct {
	index   uint64
	message txn.Message
	locks   *Locks // of a Prepare; computed when needed
}

type delayedProposal struct {
	proposal
	since int64 // on the host's clock
}

// mayBeLocked reports whether a batch can be pending at the end of the log.
func (r *Raft) mayBeLocked() bool {
	return len(r.gate.tail) > 0 || r.c.Locks != nil && r.c.Locks.Pending() != nil
}

// passGate moves the proposals that must wait from the queue to gate.delayed, and those that need no
// longer wait back. The replica leads.
func (r *Raft) passGate() {
	g := &r.gate
	if len(g.delayed) == 0 && (len(r.queue) == g.passed || !g.queued && !r.mayBeLocked()) {
		return // nearly always
	}
	arrived := slices.Clone(r.queue[g.passed:])
	r.queue = r.queue[:g.passed]
	open := r.openBatches()
	r.release(open)
	for _, p := range arrived {
		m := messageOf(p.entry)
		if m == nil {
			r.admit(delayedProposal{p, r.host.now}, open)
			continue
		}
		g.tail = append(g.tail, loggedMessage{index: noIndex, message: m})
		r.queue = append(r.queue, p)
		open = r.openBatches()
		r.release(open)
	}
	g.passed, g.queued = len(r.queue), false
}

func messageOf(entry []byte) txn.Message {
	encoded, ok := command.TransactionOf(entry)
	if !ok {
		return nil
	}
	m, _ := txn.Decode(encoded) // Apply reports the error
	return m
}

// openBatches returns the locks of the batches that can be pending at the end of the log.
func (r *Raft) openBatches() (open []*Locks) {
	g := &r.gate
	// The published state can be newer than Raft.applied. That can only keep a batch open for longer.
	if l := r.c.Locks.Pending(); l != nil {
		open = append(open, l)
	}
	epoch := r.c.Locks.High().Epoch
	for i := range g.tail {
		logged := &g.tail[i]
		switch m := logged.message.(type) {
		case *txn.Prepare:
			if logged.locks == nil {
				body, _ := splitBody(r.c.Commands, m) // Apply reports the error
				logged.locks = newLocks(m, &body, body.Replies())
			}
			open = append(open, logged.locks)
		case *txn.Finish:
			if m.Epoch >= epoch {
				open = slices.DeleteFunc(open, func(l *Locks) bool { return l.ID == m.ID })
			}
		}
		epoch = max(epoch, logged.message.SenderEpoch())
	}
	return open
}

// release examines the delayed proposals again if a batch has ended.
func (r *Raft) release(open []*Locks) {
	g := &r.gate
	ended := slices.ContainsFunc(g.awaited, func(id txn.ID) bool {
		return !slices.ContainsFunc(open, func(l *Locks) bool { return l.ID == id })
	})
	g.awaited = g.awaited[:0]
	for _, l := range open {
		g.awaited = append(g.awaited, l.ID)
	}
	if ended {
		for _, p := range r.takeDelayed() {
			r.admit(p, open)
		}
	}
}

// admit adds a proposal to the queue, or delays it.
func (r *Raft) admit(p delayedProposal, open []*Locks) {
	g := &r.gate
	if g.streams == nil {
		g.streams, g.sessions = map[any]struct{}{}, map[sessionWrite]struct{}{}
	}
	var stream any
	if w, ok := p.w.(StreamWaiter); ok {
		stream = w.Stream()
	}
	_, follows := g.streams[stream]
	locked := func(l *Locks) bool { return l.blocks(g.applier, p.entry) }
	if !follows && !usesSession(g.sessions, p.entry) && !slices.ContainsFunc(open, locked) {
		r.queue = append(r.queue, p.proposal)
		return
	}
	g.delayed = append(g.delayed, p)
	if stream != nil {
		g.streams[stream] = struct{}{}
	}
	eachSession(p.entry, func(s command.Session) { g.sessions[sessionWrite{s.ID, s.Seq}] = struct{}{} })
}

func (r *Raft) takeDelayed() []delayedProposal {
	g := &r.gate
	delayed := g.delayed
	g.delayed = nil
	clear(g.streams)
	clear(g.sessions)
	return delayed
}

// expireDelayed refuses the proposals that have waited for too long. It is called with each tick.
func (r *Raft) expireDelayed() {
	expired := func(p delayedProposal) bool { return r.host.now-p.since >= MaxLockWaitMs }
	if len(r.gate.delayed) == 0 || !expired(r.gate.delayed[0]) {
		return
	}
	// The proposals that have not passed yet are younger than the delayed ones, so they stay behind them.
	arrived := slices.Clone(r.queue[r.gate.passed:])
	r.queue = r.queue[:r.gate.passed]
	open := r.openBatches()
	for _, p := range r.takeDelayed() {
		if !expired(p) {
			r.admit(p, open)
			continue
		}
		r.queueBytes -= int64(len(p.entry))
		r.waitingBytes -= int64(len(p.entry))
		r.fail(p.w, ErrLocked)
	}
	r.gate.passed = len(r.queue)
	r.queue = append(r.queue, arrived...)
	r.markDirty()
}

// resetGate returns the delayed proposals to the queue, because the end of the log is no longer known.
func (r *Raft) resetGate() {
	g := &r.gate
	for i, p := range r.takeDelayed() {
		r.queue = slices.Insert(r.queue, g.passed+i, p.proposal)
	}
	g.tail = slices.DeleteFunc(g.tail, func(m loggedMessage) bool { return m.index == noIndex })
	g.passed, g.queued = 0, r.c.Locks != nil && len(r.queue) > 0
}

// appended records an entry of the log, which replaces all from its index on.
func (g *gate) appended(e *raftpb.Entry) {
	if len(g.tail) > 0 {
		g.tail = slices.DeleteFunc(g.tail, func(m loggedMessage) bool {
			return m.index >= e.GetIndex() && m.index != noIndex
		})
	}
	if _, ok := command.TransactionOf(e.Data); !ok || recordType(e) != RecordEntry {
		return
	}
	if at := slices.IndexFunc(g.tail, func(m loggedMessage) bool { return m.index == noIndex }); at >= 0 {
		g.tail[at].index = e.GetIndex()
	} else if m := messageOf(e.Data); m != nil {
		g.tail = append(g.tail, loggedMessage{index: e.GetIndex(), message: m})
	}
}

// applied drops the messages up to an index.
func (g *gate) applied(index uint64) {
	if len(g.tail) > 0 {
		g.tail = slices.DeleteFunc(g.tail, func(m loggedMessage) bool { return m.index <= index })
	}
}
