package nodeclient

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// A session assigns sequence numbers to the writes that are first sent on one connection. The
// server uses the session ID and the sequence number to recognize a retry, so that each write is
// applied only once. It stores the reply to each write until the client acknowledges the sequence
// number, which the client does in a later request.
//
// A session is guarded by its connection's mu, which every write has to acquire anyway.
type session struct {
	retry.Session
	conn  *Conn
	timer *time.Timer // stops new writes from joining the session when it fires
}

// deduplicates reports whether the server uses sessions to recognize retries of the given
// operation.
func (cn *Conn) deduplicates(op wire.Op) bool {
	return cn.sessions && (op != wire.OpFlush || cn.flushSessions)
}

// assignSession adds cl to the connection's current session if it is a write that needs a session
// and does not have one yet. cn.mu must be held.
func (cn *Conn) assignSession(cl *Call) {
	if !cn.deduplicates(cl.Req.Op) || cl.session != nil || cl.noSession || !cl.usesSession() {
		return
	}
	s := cn.session
	if s == nil || s.Full() {
		s = cn.newSession()
	}
	cl.session = s
	cl.Req.Flags |= wire.FlagSession
	cl.Req.Session = s.ID
	cl.Req.Sequence, cl.Req.Acknowledged = s.Number()
}

// assignSessionLarge acquires cn.mu and calls assignSession. A large request needs its session
// early, because it is encoded outside the lock.
func (cn *Conn) assignSessionLarge(cl *Call) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if cn.err == nil {
		cn.assignSession(cl)
	}
}

// newSession starts a new session and makes it the connection's current session. cn.mu must be
// held.
func (cn *Conn) newSession() *session {
	if cn.session != nil {
		cn.session.timer.Stop()
	}
	s := &session{conn: cn}
	s.Begin(cn.clock, time.Now(), rand.Uint64())
	s.timer = time.AfterFunc(retry.DefaultAges().Use, func() { cn.dropSession(s) })
	cn.session = s
	return s
}

// dropSession stops assigning new writes to s. Writes that already belong to s are not affected.
func (cn *Conn) dropSession(s *session) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if cn.session == s {
		s.timer.Stop()
		cn.session = nil
	}
}

// A sentAttempt identifies a request that was sent, but whose reply no caller is waiting for
// anymore. The request occupies a slot in its connection's table of requests in flight. Slots are
// reused, and the generation distinguishes one use from the next.
type sentAttempt struct {
	conn       *Conn
	slot       uint32
	generation uint16
}

// An abandonedWrite is a write whose caller stopped waiting before the reply arrived. The session
// must not acknowledge the write until every attempt that was sent has either received a reply or
// been lost with its connection, so the outstanding attempts are reference counted.
//
// For example, a write may be sent to a node that hangs, be retried on a second node, and then time
// out. Both attempts are still in flight. Acknowledging the write now would let the server discard
// the record by which it recognizes one attempt as a duplicate of the other.
type abandonedWrite struct {
	session    *session
	sequence   uint64
	references atomic.Int32
}

// release records that one attempt has received its reply or been lost. Releasing the last
// reference allows the session to acknowledge the write. The caller must not hold a connection's
// mu.
func (w *abandonedWrite) release() {
	if w.references.Add(-1) == 0 {
		w.session.conn.mu.Lock()
		w.session.Release(w.sequence)
		w.session.conn.mu.Unlock()
	}
}

// leaveSession removes a write from its session once the caller has received the outcome or has
// stopped waiting. If the outcome is undecided, the acknowledgment is deferred until all
// outstanding attempts have finished.
func (cl *Call) leaveSession() {
	w := &abandonedWrite{session: cl.session, sequence: cl.Req.Sequence}
	cl.session = nil
	// Hold one reference during the loop, so that an early reply cannot release the write before
	// all attempts are attached.
	w.references.Store(1)
	if !cl.Try.Decided() {
		for _, attempt := range cl.outstanding {
			attempt.conn.attachAbandoned(attempt, w)
		}
	}
	w.release()
}

// attachAbandoned adds a reference to w on behalf of attempt, if that attempt is still waiting for
// its reply.
func (cn *Conn) attachAbandoned(attempt sentAttempt, w *abandonedWrite) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	if s := &cn.slots[attempt.slot]; cn.err == nil && s.inUse && s.generation == attempt.generation {
		w.references.Add(1)
		s.abandoned = w
	}
}

// usesSession reports whether the call is a write that may use a session.
func (cl *Call) usesSession() bool {
	op := cl.Req.Op
	isWriteOp := (op >= 32 && op < 64) || op == wire.OpFlush // writes are ops 32-63; see docs/protocol.md
	isWriteCommand := op.HasCommands() && cl.Req.OpFlags&wire.CommandReads == 0
	return (isWriteOp || isWriteCommand) && cl.Req.Flags&wire.FlagSession == 0 && !cl.acksLeaderOnly()
}

// acksLeaderOnly reports whether the call is an unconditional Put that only the leader has to
// acknowledge. Such a write can be lost in any case, so it does not need a session, and the leader
// can reply faster without one.
func (cl *Call) acksLeaderOnly() bool {
	return cl.Req.Flags&wire.FlagDurability != 0 && cl.Req.Acks == wire.AcksLeader && cl.Req.Op == wire.OpPut &&
		cl.Req.OpFlags&^(wire.WriteTTL|wire.WriteExpireAt|wire.WriteKeepTTL) == 0
}
