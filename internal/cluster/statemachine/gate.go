package statemachine

import (
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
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

// MaxLockWaitMs is how long a proposal waits for a batch. It is longer than a change of the coordinator, and
// shorter than monoclock.Tolerance, because the entry keeps its timestamp. It is also shorter than the default
// timeout of clients and proxies, so that they learn that nothing was written.
const MaxLockWaitMs = 4000

// noIndex is the index of a message that has passed the gate, and is not in the log yet.
const noIndex = math.MaxUint64

// LockGate is the raftgroup.Gate of a partition: it decides which proposals of a leader must wait. Only the loop of
// the Raft groups uses it.
type LockGate struct {
	locks   *PublishedLocks
	applier *command.Applier // finds the keys of proposals

	tail []loggedMessage // the messages that are not applied yet, in the order of the log
	// splitAt is the index of the newest split that is not applied yet; 0: none. The writes after it may be
	// refused when it is applied.
	splitAt uint64

	admitted []raftgroup.Proposal // the result of the running call of Admit
	delayed  []delayedProposal    // in the order of their arrival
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
	raftgroup.Proposal
	since int64 // on the host's clock
}

// NewGate returns the gate of the group that publishes its locks in locks.
func NewGate(commands *command.Table, locks *PublishedLocks) *LockGate {
	return &LockGate{locks: locks, applier: command.NewApplier(commands)}
}

// mayBeLocked reports whether a batch can be pending at the end of the log.
func (g *LockGate) mayBeLocked() bool { return len(g.tail) > 0 || g.locks.Pending() != nil }

// MayRefuse reports whether a write at the end of the log can meet a lock or a split.
func (g *LockGate) MayRefuse() bool { return g.splitAt != 0 || g.mayBeLocked() }

// HasReleased reports whether proposals are delayed although no batch is open any more.
func (g *LockGate) HasReleased() bool { return len(g.delayed) > 0 && len(g.openBatches()) == 0 }

// Admit delays the proposals that must wait, and releases those that need no longer wait. Those that have waited
// for MaxLockWaitMs fail with ErrLocked.
func (g *LockGate) Admit(arrived []raftgroup.Proposal, nowMs int64) (admitted, expired []raftgroup.Proposal, reason error) {
	allPass := len(arrived) == 0 || (!g.mayBeLocked() && !slices.ContainsFunc(arrived, isMessage))
	if allPass && len(g.delayed) == 0 {
		return arrived, nil, nil // nearly always
	}
	open := g.openBatches()
	expired = g.expire(open, nowMs)
	g.release(open)
	for _, p := range arrived {
		m := messageOf(p.Entry)
		if m == nil {
			g.admit(delayedProposal{p, nowMs}, open)
			continue
		}
		g.tail = append(g.tail, loggedMessage{index: noIndex, message: m})
		p.Owned = false // m points into the entry, so the host must not reuse it
		g.admitted = append(g.admitted, p)
		open = g.openBatches()
		g.release(open)
	}
	admitted = g.admitted
	g.admitted = nil
	return admitted, expired, ErrLocked
}

func isMessage(p raftgroup.Proposal) bool {
	_, ok := command.TransactionOf(p.Entry)
	return ok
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
func (g *LockGate) openBatches() (open []*Locks) {
	// The published state can be newer than the last call of Applied. That can only keep a batch open for longer.
	if l := g.locks.Pending(); l != nil {
		open = append(open, l)
	}
	epoch := g.locks.High().Epoch
	for i := range g.tail {
		logged := &g.tail[i]
		switch m := logged.message.(type) {
		case *txn.Prepare:
			if logged.locks == nil {
				body, _ := splitBody(g.applier.Commands(), m) // Apply reports the error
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
func (g *LockGate) release(open []*Locks) {
	ended := slices.ContainsFunc(g.awaited, func(id txn.ID) bool {
		return !slices.ContainsFunc(open, func(l *Locks) bool { return l.ID == id })
	})
	g.awaited = g.awaited[:0]
	for _, l := range open {
		g.awaited = append(g.awaited, l.ID)
	}
	if ended {
		for _, p := range g.takeDelayed() {
			g.admit(p, open)
		}
	}
}

// admit lets a proposal pass, or delays it.
func (g *LockGate) admit(p delayedProposal, open []*Locks) {
	if g.streams == nil {
		g.streams = map[any]struct{}{}
		g.sessions = map[sessionWrite]struct{}{}
	}
	var stream any
	if w, ok := p.Waiter.(StreamWaiter); ok {
		stream = w.Stream()
	}
	_, follows := g.streams[stream]
	locked := func(l *Locks) bool { return l.blocks(g.applier, p.Entry) }
	if !follows && !usesSession(g.sessions, p.Entry) && !slices.ContainsFunc(open, locked) {
		g.admitted = append(g.admitted, p.Proposal)
		return
	}
	g.delayed = append(g.delayed, p)
	if stream != nil {
		g.streams[stream] = struct{}{}
	}
	eachSession(p.Entry, func(s command.Session) { g.sessions[sessionWrite{s.ID, s.Seq}] = struct{}{} })
}

func (g *LockGate) takeDelayed() []delayedProposal {
	delayed := g.delayed
	g.delayed = nil
	clear(g.streams)
	clear(g.sessions)
	return delayed
}

// expire takes out the proposals that have waited for too long. The later ones of their streams may pass then.
func (g *LockGate) expire(open []*Locks, nowMs int64) (expired []raftgroup.Proposal) {
	oldest := nowMs - MaxLockWaitMs
	if len(g.delayed) == 0 || g.delayed[0].since > oldest {
		return nil
	}
	for _, p := range g.takeDelayed() {
		if p.since > oldest {
			g.admit(p, open)
		} else {
			expired = append(expired, p.Proposal)
		}
	}
	return expired
}

// Reset returns the delayed proposals, and forgets the messages that have not reached the log.
func (g *LockGate) Reset() (delayed []raftgroup.Proposal) {
	for _, p := range g.takeDelayed() {
		delayed = append(delayed, p.Proposal)
	}
	g.tail = slices.DeleteFunc(g.tail, func(m loggedMessage) bool { return m.index == noIndex })
	return delayed
}

// Appended records an entry of the log, which replaces all from its index on.
func (g *LockGate) Appended(index uint64, entry []byte) {
	g.tail = slices.DeleteFunc(g.tail, func(m loggedMessage) bool { return m.index >= index && m.index != noIndex })
	if _, ok := command.SplitOf(entry); ok {
		g.splitAt = index
	}
	if _, ok := command.TransactionOf(entry); !ok {
		return
	}
	if at := slices.IndexFunc(g.tail, func(m loggedMessage) bool { return m.index == noIndex }); at >= 0 {
		g.tail[at].index = index
	} else if m := messageOf(entry); m != nil {
		g.tail = append(g.tail, loggedMessage{index: index, message: m})
	}
}

// Applied drops the messages up to an index.
func (g *LockGate) Applied(index uint64) {
	g.tail = slices.DeleteFunc(g.tail, func(m loggedMessage) bool { return m.index <= index })
	if index >= g.splitAt {
		g.splitAt = 0
	}
}
