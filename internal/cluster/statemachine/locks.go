package statemachine

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/txn"
	"github.com/prakashpandey/vegadb/internal/command"
)

// Locks are the keys and sessions that a prepared batch protects in one partition. They never change, so
// all methods are safe for concurrent use.
type Locks struct {
	ID           txn.ID
	Participants []int
	AllKeys      bool // all keys are locked

	// keys has the locked keys. The value is true for a written key: the batch changes it, or it expires.
	keys       map[string]bool
	allWritten bool
	sessions   map[sessionWrite]struct{}
}

// sessionWrite is an idempotency key.
type sessionWrite struct {
	id  [16]byte
	seq uint64
}

// newLocks returns the locks of a batch. Keys that expire are not marked as written yet.
func newLocks(m *txn.Prepare, body *command.CommitParts, replies []byte) *Locks {
	l := &Locks{
		ID:           m.ID,
		Participants: m.Participants,
		AllKeys:      m.AllKeys || body.AllKeys,
		keys:         make(map[string]bool, len(body.Checks)),
	}
	// A key that the batch has only listed may expire, too.
	l.allWritten = l.AllKeys && len(m.Body) > 0
	for _, check := range body.Checks {
		l.keys[string(check.Key)] = false
	}
	for _, key := range body.Written {
		l.keys[string(key)] = true
	}
	l.lockSessions(replies)
	return l
}

func (l *Locks) lockSessions(replies []byte) {
	if replies == nil {
		return
	}
	l.sessions = make(map[sessionWrite]struct{}, command.Count(replies))
	eachSession(replies, func(s command.Session) { l.sessions[sessionWrite{s.ID, s.Seq}] = struct{}{} })
}

// eachSession calls each with all idempotency keys of an entry.
func eachSession(entry []byte, each func(command.Session)) {
	if s, ok := command.EntrySession(entry); ok {
		each(s)
	}
	if command.HasOnce(entry) {
		_ = command.EachOnce(entry, func(s command.Session, _ *command.Result) { each(s) }) // Apply reports the error
	}
}

// HasKey reports whether a key is locked: a write that uses it must wait.
func (l *Locks) HasKey(key []byte) bool {
	if l.AllKeys {
		return true
	}
	_, locked := l.keys[string(key)]
	return locked
}

// Writes reports whether a read of a key must wait, because the batch changes it or it may expire.
func (l *Locks) Writes(key []byte) bool {
	return l.allWritten || l.keys[string(key)]
}

// WritesAny reports whether Writes is true for any key.
func (l *Locks) WritesAny() bool {
	for _, written := range l.keys {
		if written {
			return true
		}
	}
	return l.allWritten
}

// HasSession reports whether the batch stores the reply of this write, or of its predecessor.
func (l *Locks) HasSession(s command.Session) bool { return hasSession(l.sessions, s) }

func hasSession(set map[sessionWrite]struct{}, s command.Session) bool {
	_, same := set[sessionWrite{s.ID, s.Seq}]
	_, follows := set[sessionWrite{s.ID, s.After}]
	return same || follows
}

// usesSession reports whether hasSession is true for an idempotency key of an entry.
func usesSession(set map[sessionWrite]struct{}, entry []byte) (uses bool) {
	if len(set) > 0 {
		eachSession(entry, func(s command.Session) { uses = uses || hasSession(set, s) })
	}
	return uses
}

// blocks reports whether an ordinary entry must wait for the end of the batch.
func (l *Locks) blocks(a *command.Applier, entry []byte) bool {
	return command.StepsBack(entry) || a.Touches(entry, l.HasKey) || usesSession(l.sessions, entry)
}

// PublishedLocks shows the locks of a Group to goroutines that do not hold the group's lock.
type PublishedLocks struct {
	pending atomic.Pointer[Locks]
	high    atomic.Pointer[txn.ID]
}

// Pending returns the locks of the pending batch; nil: none.
func (p *PublishedLocks) Pending() *Locks { return p.pending.Load() }

// High returns the highest id that the group has seen: see txn.Answer.Before.
func (p *PublishedLocks) High() (id txn.ID) {
	if high := p.high.Load(); high != nil {
		id = *high
	}
	return id
}

// Update copies the state of g. Call it with the group's lock, after each entry with
// command.AppendTransaction and before its waiter is done, and when the group is replaced.
func (p *PublishedLocks) Update(g *Group) {
	high := g.participant.high
	p.high.Store(&high)
	p.pending.Store(g.Locks())
}
