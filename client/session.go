package client

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// session gives sequence numbers to the writes that start on one connection. The connection's mu guards it;
// every write needs that lock anyway.
type session struct {
	retry.Session
	conn  *conn
	timer *time.Timer // ends the session for new writes
}

// deduplicates reports whether the server recognizes a repeated write of this operation by its session.
func (cn *conn) deduplicates(op wire.Op) bool {
	return cn.sessions && (op != wire.OpFlush || cn.flushesOnce)
}

// assignSession adds a write without a session to the connection's session. It ignores all other
// requests. Needs mu.
func (cn *conn) assignSession(cl *call) {
	if !cn.deduplicates(cl.req.Op) || cl.session != nil || cl.noSession || !cl.usesSession() {
		return
	}
	s := cn.session
	if s == nil || s.Full() {
		s = cn.newSession()
	}
	cl.session = s
	cl.req.Flags |= wire.FlagSession
	cl.req.Session = s.ID
	cl.req.Sequence, cl.req.Acknowledged = s.Number()
}

// assignSessionLarge calls assignSession for a large request, before it is encoded outside the lock.
func (cn *conn) assignSessionLarge(cl *call) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if cn.err == nil {
		cn.assignSession(cl)
	}
}

// newSession starts another session. Needs mu.
func (cn *conn) newSession() *session {
	if cn.session != nil {
		cn.session.timer.Stop()
	}
	s := &session{conn: cn}
	s.Begin(cn.clock, time.Now(), rand.Uint64())
	s.timer = time.AfterFunc(retry.DefaultAges().Use, func() { cn.dropSession(s) })
	cn.session = s
	return s
}

// dropSession ends the session for new writes.
func (cn *conn) dropSession(s *session) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if cn.session == s {
		s.timer.Stop()
		cn.session = nil
	}
}

// sentAttempt is a sent request whose reply no caller waits for.
type sentAttempt struct {
	conn       *conn
	slot       uint32
	generation uint16
}

// abandonedWrite is a write whose caller stopped waiting before the reply. The session may
// acknowledge the write when every sent attempt is answered or lost.
type abandonedWrite struct {
	session    *session
	sequence   uint64
	references atomic.Int32
}

// release records that one attempt is answered or lost. Needs no lock.
func (d *abandonedWrite) release() {
	if d.references.Add(-1) == 0 {
		d.session.conn.mu.Lock()
		d.session.Release(d.sequence)
		d.session.conn.mu.Unlock()
	}
}

// leaveSession removes a write from its session, after the caller has the outcome or has stopped waiting.
func (cl *call) leaveSession() {
	d := &abandonedWrite{session: cl.session, sequence: cl.req.Sequence}
	cl.session = nil
	d.references.Store(1)
	if !cl.try.Decided() {
		for _, attempt := range cl.unanswered {
			attempt.conn.attachAbandoned(attempt, d)
		}
	}
	d.release()
}

// attachAbandoned makes an abandoned write wait for an attempt that is not answered yet.
func (cn *conn) attachAbandoned(attempt sentAttempt, d *abandonedWrite) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if s := &cn.slots[attempt.slot]; cn.err == nil && s.inUse && s.generation == attempt.generation {
		d.references.Add(1)
		s.abandoned = d
	}
}

// usesSession reports whether the call is a write that may use a session.
func (cl *call) usesSession() bool {
	op := cl.req.Op
	isWriteOp := (op >= 32 && op < 64) || op == wire.OpFlush // see the table of operations in docs/protocol.md
	isWriteCommand := op == wire.OpCommand && cl.req.OpFlags&wire.CommandReads == 0
	return (isWriteOp || isWriteCommand) && cl.req.Flags&wire.FlagSession == 0 && !cl.acksLeaderOnly()
}

// acksLeaderOnly reports whether the call is a Put that only the leader must acknowledge. Such a
// write may be lost anyway, so it does not need a session, and the leader can answer faster without one.
func (cl *call) acksLeaderOnly() bool {
	return cl.req.Flags&wire.FlagDurability != 0 && cl.req.Acks == wire.AcksLeader && cl.req.Op == wire.OpPut &&
		cl.req.OpFlags&^(wire.WriteTTL|wire.WriteExpireAt|wire.WriteKeepTTL) == 0
}
