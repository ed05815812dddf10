package pipeline

import (
	"sync"

	"github.com/prakashpandey/vegadb/internal/request/forward"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// sessions assigns idempotency keys to the writes of RESP clients, which cannot supply their own. A
// key consists of a session and a sequence number. A partition stores the reply to each write under
// its key, so a retry with the same key is not executed twice, regardless of which node handled the
// first attempt.
//
// All connections of a server share one session at a time, because each session costs memory in every
// partition that it writes to. sessions is safe for concurrent use.
type sessions struct {
	mu sync.Mutex
	// current is the session for new writes, or nil. mu guards it as well as all earlier sessions.
	current *retry.Session
}

// writeKey is the idempotency key of one write. The zero value means that no key is assigned.
type writeKey struct {
	session  *retry.Session
	sequence uint64
}

// assignKey sets the idempotency key for the next attempt of a call. A call that already has a key
// keeps it, because it may have been executed. If the call has a predecessor, its key must belong to
// the same session and have a higher sequence number. assignKey returns false if that is impossible.
func (p *Pipeline) assignKey(c *Call, predecessor writeKey) bool {
	s := &p.shared.sessions
	s.mu.Lock()
	defer s.mu.Unlock()
	key := &c.attempts.key
	if key.session == nil {
		session := predecessor.session
		if session == nil {
			session = p.currentSession()
		}
		if !p.isUsable(session) {
			return false
		}
		key.session = session
		key.sequence, _ = session.Number()
	}
	// Every call also reports which writes have finished, so that partitions can discard their replies.
	c.Key = forward.Key{Session: key.session.ID, Sequence: key.sequence, Acknowledged: key.session.Acked()}
	return predecessor.session == nil || (key.session == predecessor.session && key.sequence > predecessor.sequence)
}

// currentSession returns a usable session for new writes. The caller must hold sessions.mu.
func (p *Pipeline) currentSession() *retry.Session {
	s := &p.shared.sessions
	if s.current == nil || !p.isUsable(s.current) {
		// Date the session by the cluster's clock rather than this machine's, because the nodes judge
		// its age.
		clock := retry.Clock{Ms: uint64(p.now.Add(p.env.ClockAhead()).UnixMilli()), At: p.now}
		s.current = new(retry.Session)
		s.current.Begin(clock, p.now, p.shared.Random())
	}
	return s.current
}

func (p *Pipeline) isUsable(s *retry.Session) bool {
	return !s.Full() && s.AcceptsWrites(retry.DefaultAges(), p.now)
}

// release marks a write as finished, which allows its partition to discard the stored reply, and
// clears the key.
func (s *sessions) release(key *writeKey) {
	if key.session == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	key.session.Release(key.sequence)
	*key = writeKey{}
}

// retire stops using a session for new writes after a node has rejected it.
func (s *sessions) retire(rejected *retry.Session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == rejected {
		s.current = nil
	}
}
