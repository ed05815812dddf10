package statemachine

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
)

// Locks describes what a prepared cross-partition transaction has locked in one partition, from its
// Prepare until its Finish. It locks keys, and also the idempotency keys of its writes, because a
// retry of those writes cannot be handled until the outcome is known. A Locks is immutable once
// published, so its methods are safe for concurrent use.
type Locks struct {
	ID           txn.ID
	Participants []int
	AllKeys      bool // whether every key in the partition is locked

	// keys is the set of locked keys. Every locked key blocks writers. A key maps to true if it
	// counts as written and therefore blocks readers too, either because the transaction modifies
	// it or because it has an expiration time.
	keys map[string]bool
	// allWritten is set if every key in the partition counts as written.
	allWritten bool
	sessions   map[sessionWrite]struct{}
}

// sessionWrite is an idempotency key, which identifies a write by its session ID and sequence
// number.
type sessionWrite struct {
	id  [16]byte
	seq uint64
}

// newLocks returns the locks that a Prepare acquires. Keys that have an expiration time are marked
// as written later, by Group.vote.
func newLocks(m *txn.Prepare, body *command.CommitParts, replies []byte) *Locks {
	l := &Locks{
		ID:           m.ID,
		Participants: m.Participants,
		AllKeys:      m.AllKeys || body.AllKeys,
		keys:         make(map[string]bool, len(body.Checks)),
	}
	// A transaction that locks all keys may have listed keys without checking them, and any of
	// those may expire.
	l.allWritten = l.AllKeys && len(m.Body) > 0
	for _, check := range body.Checks {
		l.keys[string(check.Key)] = false
	}
	// This loop comes second, so that a key that is both checked and written counts as written.
	for _, key := range body.Written {
		l.keys[string(key)] = true
	}
	l.lockSessions(replies)
	return l
}

// lockSessions locks the idempotency keys in replies, which is the entry that holds the
// transaction's replies to its clients. replies may be nil.
func (l *Locks) lockSessions(replies []byte) {
	if replies == nil {
		return
	}
	l.sessions = make(map[sessionWrite]struct{}, command.Count(replies))
	eachSession(replies, func(s command.Session) { l.sessions[sessionWrite{s.ID, s.Seq}] = struct{}{} })
}

// eachSession calls f for every idempotency key in an entry.
func eachSession(entry []byte, f func(command.Session)) {
	if s, ok := command.EntrySession(entry); ok {
		f(s)
	}
	if command.HasOnce(entry) {
		_ = command.EachOnce(entry, func(s command.Session, _ *command.Result) { f(s) }) // Apply reports the error
	}
}

// HasKey reports whether a key is locked, in which case any write that uses it must wait.
func (l *Locks) HasKey(key []byte) bool {
	if l.AllKeys {
		return true
	}
	_, locked := l.keys[string(key)]
	return locked
}

// Writes reports whether reads of a key must wait, because the transaction modifies the key or the
// key may expire.
func (l *Locks) Writes(key []byte) bool {
	return l.allWritten || l.keys[string(key)]
}

// WritesAny reports whether Writes returns true for at least one key.
func (l *Locks) WritesAny() bool {
	for _, written := range l.keys {
		if written {
			return true
		}
	}
	return l.allWritten
}

// HasSession reports whether the transaction includes the write identified by s, or the predecessor
// of that write.
func (l *Locks) HasSession(s command.Session) bool { return hasSession(l.sessions, s) }

func hasSession(set map[sessionWrite]struct{}, s command.Session) bool {
	_, same := set[sessionWrite{s.ID, s.Seq}]
	_, follows := set[sessionWrite{s.ID, s.After}]
	return same || follows
}

// usesSession reports whether set contains any write in entry, or the predecessor of any such
// write.
func usesSession(set map[sessionWrite]struct{}, entry []byte) (uses bool) {
	if len(set) > 0 {
		eachSession(entry, func(s command.Session) { uses = uses || hasSession(set, s) })
	}
	return uses
}

// blocks reports whether an ordinary entry must wait for the transaction to finish. That is the
// case if it uses a locked key or idempotency key, or if it moves the log time back, because the
// table's clock is frozen while a transaction is prepared.
func (l *Locks) blocks(a *command.Applier, entry []byte) bool {
	return command.StepsBack(entry) || a.Touches(entry, l.HasKey) || usesSession(l.sessions, entry)
}

// PublishedLocks makes a Group's transaction locks available to goroutines that do not hold the
// group's mutex.
type PublishedLocks struct {
	pending atomic.Pointer[Locks]
	high    atomic.Pointer[txn.ID]
}

// Pending returns the locks of the prepared transaction, or nil if there is none.
func (p *PublishedLocks) Pending() *Locks { return p.pending.Load() }

// High returns the highest transaction ID that the group has seen. See txn.Reply.Before.
func (p *PublishedLocks) High() (id txn.ID) {
	if high := p.high.Load(); high != nil {
		id = *high
	}
	return id
}

// Update publishes the current state of g. The caller must hold the group's mutex. It must call
// Update whenever the group is replaced, and after each entry built with command.AppendTransaction,
// before it completes that entry's waiter.
func (p *PublishedLocks) Update(g *Group) {
	high := g.participant.high
	p.high.Store(&high)
	p.pending.Store(g.Locks())
}
