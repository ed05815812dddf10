package proxy

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// sessions gives idempotency keys to the writes of RESP clients. A write keeps its key when it is
// repeated, whether its first attempt was on this node or on another. It is safe for concurrent use.
type sessions struct {
	mu      sync.Mutex
	current *retry.Session // for new writes; nil: none. mu guards it and all earlier sessions
}

// writeKey is the idempotency key of one write. The zero value means none.
type writeKey struct {
	session  *retry.Session
	sequence uint64
}

// take returns a new key of the session in, or no key if that session is full or too old. If in is nil, take
// uses the current session, and begins a new one when necessary.
func (s *sessions) take(in *retry.Session, view *View, now time.Time) (key writeKey, acknowledged uint64) {
	usable := func(s *retry.Session) bool { return s != nil && !s.Full() && s.Joins(retry.DefaultAges(), now) }
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case in == nil && !usable(s.current):
		s.current = new(retry.Session)
		clock := retry.Clock{Ms: uint64(now.UnixMilli() + view.ClockAheadMs), At: now}
		s.current.Begin(clock, now, rand.Uint64())
		in = s.current
	case in == nil:
		in = s.current
	case !usable(in):
		return writeKey{}, 0
	}
	sequence, acknowledged := in.Number()
	return writeKey{in, sequence}, acknowledged
}

// acknowledged returns the sequence number up to which all writes of a session are finished. Each request
// carries it, so that the partitions can forget the stored results.
func (s *sessions) acknowledged(of *retry.Session) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return of.Acked()
}

// release lets the partitions forget the result of a write, and clears its key.
func (s *sessions) release(key *writeKey) {
	if key.session == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	key.session.Release(key.sequence)
	*key = writeKey{}
}

// retire ends a session for new writes, because a node has refused it.
func (s *sessions) retire(refused *retry.Session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == refused {
		s.current = nil
	}
}

// setIdempotencyKey puts an idempotency key into the header of a write. A write that may have been executed keeps its
// key. In a stream, the key must be a later one of the predecessor's session. The result is false if there is
// no suitable key.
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
