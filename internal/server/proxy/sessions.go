package proxy

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// sessions assigns idempotency keys to the writes of RESP clients, which cannot supply their own. A
// key consists of a session and a sequence number. A partition stores the result of each write
// under its key, so a retry with the same key is not executed twice, regardless of which node
// handled the first attempt. sessions is safe for concurrent use.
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

// take allocates a new key from session. It returns the zero key if that session is full or too
// old. If session is nil, take uses the current session, and starts a new one if necessary. It also
// returns the sequence number up to which all of the session's writes have finished.
func (s *sessions) take(session *retry.Session, view *View, now time.Time) (key writeKey, acknowledged uint64) {
	usable := func(s *retry.Session) bool { return s != nil && !s.Full() && s.AcceptsWrites(retry.DefaultAges(), now) }
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case session == nil && !usable(s.current):
		s.current = new(retry.Session)
		// Date the session by the cluster's clock rather than this machine's, because the nodes
		// judge its age.
		clock := retry.Clock{Ms: uint64(now.UnixMilli() + view.ClockAheadMs), At: now}
		s.current.Begin(clock, now, rand.Uint64())
		session = s.current
	case session == nil:
		session = s.current
	case !usable(session):
		return writeKey{}, 0
	}
	sequence, acknowledged := session.Number()
	return writeKey{session, sequence}, acknowledged
}

// acknowledged returns the sequence number up to which all writes in a session have finished. Every
// request carries this number, so that partitions can discard the stored results.
func (s *sessions) acknowledged(session *retry.Session) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return session.Acked()
}

// release marks a write as finished, which allows its partition to discard the stored result, and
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

// setIdempotencyKey adds an idempotency key to a write's header. A write that already has a key
// keeps it, because it may have been executed. Within a stream, the key must belong to the
// predecessor's session and have a higher sequence number. setIdempotencyKey returns false if no
// suitable key is available.
func (p *partitionRequest) setIdempotencyKey(predecessor writeKey) bool {
	cluster := p.parent.conn.cluster
	p.req.Flags &^= wire.FlagSession | wire.FlagAfter
	if p.key.session != nil {
		p.req.Acknowledged = cluster.sessions.acknowledged(p.key.session)
	} else if view := cluster.View(); view.Features&wire.FeatureSessions != 0 {
		p.key, p.req.Acknowledged = cluster.sessions.take(predecessor.session, view, p.parent.arrived)
	}
	if p.key.session == nil {
		return false
	}
	p.req.Flags |= wire.FlagSession
	p.req.Session = p.key.session.ID
	p.req.Sequence = p.key.sequence
	return predecessor.session == nil || (p.key.session == predecessor.session && p.key.sequence > predecessor.sequence)
}
