package statemachine

import (
	"iter"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
)

// A cross-partition transaction locks its keys from its Prepare entry until its Finish entry (the
// two phases of two-phase commit). An entry that conflicts with those locks is rejected with
// ErrLocked when it is applied. To spare clients that error, the leader delays such a proposal and
// appends it right after the transaction's Finish:
//
//	proposed   Prepare(a)  SET a  SET b  Finish  Prepare(a)
//	log        Prepare(a)  SET b  Finish  SET a  Prepare(a)
//
// Because the delayed write goes ahead of the next Prepare, a series of transactions cannot starve
// it.
//
// To do this, the leader must know which transactions are open, meaning that they may still be
// prepared at the end of its log. It derives them from the applied state and from the two-phase
// commit messages in the unapplied part of the log, which may have been appended by earlier
// leaders. Until a Prepare has been applied, the leader assumes that its vote will be yes.

// MaxLockWaitMs is how long a proposal may be delayed by a transaction's locks. It is longer than a
// coordinator failover. It is shorter than monoclock.Tolerance, because a delayed entry keeps its
// original timestamp. It is also shorter than the default timeout of clients and proxies, so that
// they find out that nothing was written.
const MaxLockWaitMs = 4000

// noIndex is the placeholder index of a message that has been admitted but not yet appended to the
// log.
const noIndex = math.MaxUint64

// LockGate implements raftgroup.Gate for a partition. It delays the leader's proposals that
// conflict with a cross-partition transaction, or whose Guard cannot be evaluated yet. It must be
// used only from the Raft loop.
type LockGate struct {
	locks   *PublishedLocks
	applier *command.Applier // used to extract the keys of proposals

	tail []loggedMessage // unapplied two-phase commit messages, in log order
	// splitAt is the index of the latest split that has not been applied yet, or 0 if there is
	// none. Writes that follow it in the log may be rejected.
	splitAt uint64

	unapplied iter.Seq[[]byte]     // argument of the current call to Admit
	admitted  []raftgroup.Proposal // result of the current call to Admit
	delayed   []delayedProposal    // in arrival order
	// streams and sessions hold the streams (see StreamWaiter) and idempotency keys of the delayed
	// proposals. Later proposals that depend on them are delayed too, which preserves their order.
	streams  map[any]struct{}
	sessions map[sessionWrite]struct{}
	// awaited lists the transactions that were open when delayed was last examined.
	awaited []txn.ID
	// guards holds the guards of the delayed proposals that are waiting for earlier entries to be
	// applied. guardsAreDue is set if an entry has been applied since they were last examined.
	guards       []Guard
	guardsAreDue bool
}

type loggedMessage struct {
	index   uint64
	message txn.Message
	locks   *Locks // for a Prepare; computed lazily
}

type delayedProposal struct {
	raftgroup.Proposal
	since int64 // arrival time in milliseconds, on the host's clock
}

// NewGate returns a gate for the group whose locks are published in locks.
func NewGate(commands *command.Table, locks *PublishedLocks) *LockGate {
	return &LockGate{locks: locks, applier: command.NewApplier(commands)}
}

// mayBeLocked reports whether a transaction may be prepared at the end of the log.
func (g *LockGate) mayBeLocked() bool { return len(g.tail) > 0 || g.locks.Pending() != nil }

// MayReject reports whether a write appended now could be rejected because of a lock or a split.
func (g *LockGate) MayReject() bool { return g.splitAt != 0 || g.mayBeLocked() }

// HasReleased reports whether proposals are still delayed even though no transaction is open
// anymore.
func (g *LockGate) HasReleased() bool { return len(g.delayed) > 0 && len(g.openTransactions()) == 0 }

// Admit delays the arriving proposals that conflict with an open transaction. It returns the others
// in admitted, for the caller to append, along with any delayed proposals that no longer have to
// wait. Proposals that have waited for MaxLockWaitMs are returned in expired, and the caller fails
// them with reason, which is ErrLocked.
func (g *LockGate) Admit(
	arrived []raftgroup.Proposal, unapplied iter.Seq[[]byte], nowMs int64,
) (admitted, expired []raftgroup.Proposal, reason error) {
	isSpecial := func(p raftgroup.Proposal) bool { return isMessage(p) || isGuarded(p) }
	allPass := len(arrived) == 0 || (!g.mayBeLocked() && !slices.ContainsFunc(arrived, isSpecial))
	if allPass && len(g.delayed) == 0 {
		return arrived, nil, nil // the common case
	}
	g.unapplied = unapplied
	open := g.openTransactions()
	expired = g.expire(open, nowMs)
	g.release(open)
	for _, p := range arrived {
		m := messageOf(p.Entry)
		if m == nil {
			g.admit(delayedProposal{p, nowMs}, open)
			continue
		}
		// Two-phase commit messages are never delayed. They may open or close a transaction, so
		// reconsider the delayed proposals after each one.
		g.tail = append(g.tail, loggedMessage{index: noIndex, message: m})
		p.Owned = false // m aliases the entry, so the host must not reuse its buffer
		g.admitted = append(g.admitted, p)
		open = g.openTransactions()
		g.release(open)
	}
	admitted = g.admitted
	g.admitted = nil
	return admitted, expired, ErrLocked
}

// isMessage reports whether p is a two-phase commit message.
func isMessage(p raftgroup.Proposal) bool {
	_, ok := command.TransactionOf(p.Entry)
	return ok
}

// messageOf returns the two-phase commit message in entry, or nil if it is an ordinary entry.
func messageOf(entry []byte) txn.Message {
	encoded, ok := command.TransactionOf(entry)
	if !ok {
		return nil
	}
	m, _ := txn.Decode(encoded) // Apply reports the error
	return m
}

// openTransactions returns the locks of the transactions that may be prepared at the end of the
// log.
func (g *LockGate) openTransactions() (open []*Locks) {
	// The published locks may be ahead of the last call to Applied. That is safe, because at worst
	// it keeps a transaction open for longer.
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
			// A Finish from a superseded coordinator is ignored when it is applied, so it releases
			// nothing.
			if m.Epoch >= epoch {
				open = slices.DeleteFunc(open, func(l *Locks) bool { return l.ID == m.ID })
			}
		}
		epoch = max(epoch, logged.message.SenderEpoch())
	}
	return open
}

// release reconsiders the delayed proposals if any transaction has finished since the last call, or
// if their guards are due.
func (g *LockGate) release(open []*Locks) {
	anyFinished := slices.ContainsFunc(g.awaited, func(id txn.ID) bool {
		return !slices.ContainsFunc(open, func(l *Locks) bool { return l.ID == id })
	})
	g.awaited = g.awaited[:0]
	for _, l := range open {
		g.awaited = append(g.awaited, l.ID)
	}
	if anyFinished || g.guardsAreDue {
		for _, p := range g.takeDelayed() {
			g.admit(p, open)
		}
	}
}

// admit adds p to the admitted proposals, unless it conflicts with an open transaction, must
// follow a proposal that is already delayed, or has an unsettled guard. In that case it delays p.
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
	follows = follows || usesSession(g.sessions, p.Entry) || g.followsGuard(p.Entry)
	if !follows && !slices.ContainsFunc(open, locked) && g.settleGuard(p.Proposal) {
		g.admitted = append(g.admitted, p.Proposal)
		return
	}
	g.delayed = append(g.delayed, p)
	if stream != nil {
		g.streams[stream] = struct{}{}
	}
	eachSession(p.Entry, func(s command.Session) { g.sessions[sessionWrite{s.ID, s.Seq}] = struct{}{} })
}

// takeDelayed empties the list of delayed proposals and returns its contents.
func (g *LockGate) takeDelayed() []delayedProposal {
	delayed := g.delayed
	g.delayed = nil
	clear(g.streams)
	clear(g.sessions)
	g.guards = nil
	g.guardsAreDue = false
	return delayed
}

// expire removes and returns the proposals that have waited too long. It reconsiders the remaining
// ones, which may have been waiting only for an expired proposal in their stream.
func (g *LockGate) expire(open []*Locks, nowMs int64) (expired []raftgroup.Proposal) {
	cutoff := nowMs - MaxLockWaitMs
	// The first delayed proposal is the oldest, so nothing has expired unless it has.
	if len(g.delayed) == 0 || g.delayed[0].since > cutoff {
		return nil
	}
	for _, p := range g.takeDelayed() {
		if p.since > cutoff {
			g.admit(p, open)
		} else {
			expired = append(expired, p.Proposal)
		}
	}
	return expired
}

// Reset removes and returns the delayed proposals, and discards the admitted messages that never
// reached the log.
func (g *LockGate) Reset() (delayed []raftgroup.Proposal) {
	for _, p := range g.takeDelayed() {
		delayed = append(delayed, p.Proposal)
	}
	g.tail = slices.DeleteFunc(g.tail, func(m loggedMessage) bool { return m.index == noIndex })
	return delayed
}

// Appended records that an entry was appended to the log, replacing any entries at or after index.
func (g *LockGate) Appended(index uint64, entry []byte) {
	g.tail = slices.DeleteFunc(g.tail, func(m loggedMessage) bool { return m.index >= index && m.index != noIndex })
	if _, ok := command.SplitOf(entry); ok {
		g.splitAt = index
	}
	if _, ok := command.TransactionOf(entry); !ok {
		return
	}
	// A message that came through Admit is already in tail and only needs its index.
	if at := slices.IndexFunc(g.tail, func(m loggedMessage) bool { return m.index == noIndex }); at >= 0 {
		g.tail[at].index = index
	} else if m := messageOf(entry); m != nil {
		g.tail = append(g.tail, loggedMessage{index: index, message: m})
	}
}

// Applied discards the tracked messages up to and including index.
func (g *LockGate) Applied(index uint64) {
	g.tail = slices.DeleteFunc(g.tail, func(m loggedMessage) bool { return m.index <= index })
	g.guardsAreDue = len(g.guards) > 0
	if index >= g.splitAt {
		g.splitAt = 0
	}
}
