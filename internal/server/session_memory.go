package server

import (
	"errors"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// sessionMemory counts the memory of a connection's requests, in bytes. Only the session's goroutine
// uses it. The sum is charged to Session.account in steps, so a small request costs one comparison.
//
// A request is charged before it is executed, for all copies that its execution makes. If its reply
// has to wait, the wait keeps that charge. So commands need no accounting of their own.
type sessionMemory struct {
	request int // the request that is being executed
	waiting int // requests that have no reply yet
	buffers int // the session's own buffers, at the last call of countBuffers
	charged int // the part of the account that covers these and the transaction
}

const (
	// freeBytes are part of the charge for the connection itself.
	freeBytes = 8 << 10
	// chargeStep is the unit in which a session charges its account.
	chargeStep = 16 << 10
	// smallRequest is the cost up to which a request that leaves nothing behind is never refused.
	smallRequest = 4 << 10

	// argBytes is the memory of an argument beside its bytes: slices, its place, its copy's header.
	argBytes = 96
	// itemBytes is the same for an item of a native batch, or a command in a transaction.
	itemBytes = 256
	// waitBytes is the memory of a wait with a small reply.
	waitBytes = 1 << 10
)

// requestCost returns the memory that a request of size bytes needs beside the input buffer: a copy
// of its arguments, and its encoding for the log or for another node.
func requestCost(size, args int) int { return 2*size + args*argBytes }

// nativeCost is requestCost for a native request.
func (s *nativeSession) nativeCost(req *wire.Request) int {
	cost := requestCost(len(req.Body), 1)
	switch req.Op { // a malformed body has no items, and is refused later
	case wire.OpCommand:
		var args wire.CommandArgs
		if args.Decode(req.Body) == nil {
			cost += args.Len() * argBytes
		}
		if req.OpFlags&wire.CommandAwait != 0 { // see block
			cost *= 2
		}
	case wire.OpGetBatch:
		var keys wire.Keys
		if keys.Decode(req.Body, &s.srv.limits) == nil {
			cost += keys.Len() * argBytes
		}
	case wire.OpWriteBatch:
		var items wire.WriteItems
		if items.Decode(req.Body, &s.srv.limits) == nil {
			cost += items.Len() * itemBytes
		}
	}
	return cost
}

// cost returns the memory of a transaction, including the copies that EXEC makes.
func (t *transaction) cost() int { return 3*t.bytes + len(t.queue)*itemBytes }

// needed returns what the session has to charge now.
func (s *Session) needed() int {
	m := &s.memory
	return m.request + m.waiting + m.buffers + s.resp.transaction.cost() - freeBytes
}

// charge makes sure that the account covers the session's memory and more bytes.
func (s *Session) charge(more int) error {
	s.countBuffers()
	missing := s.needed() + more - s.memory.charged
	if missing <= 0 {
		return nil
	}
	missing = roundToStep(missing)
	if err := s.srv.takeBuffers(&s.account, missing); err != nil {
		return err
	}
	s.memory.charged += missing
	return nil
}

func roundToStep(n int) int { return (n + chargeStep - 1) / chargeStep * chargeStep }

// countBuffers updates memory.buffers.
func (s *Session) countBuffers() {
	m := &s.memory
	m.buffers = cap(s.input.buf) + s.resp.parser.Arguments()*argBytes + s.queue.freeCount*waitBytes
	if len(s.w.Buf) > freeBytes { // until the driver takes it
		m.buffers += len(s.w.Buf)
	}
}

// recount updates the account after a batch of requests or replies.
func (s *Session) recount() {
	s.countBuffers()
	m := &s.memory
	need := roundToStep(max(s.needed(), 0))
	if need > m.charged || need < m.charged-chargeStep || need == 0 && m.charged > 0 {
		s.account.Add(need - m.charged)
		m.charged = need
	}
}

// makeRoomForCommand charges a RESP command that needs more than the account covers. It returns
// false if the command was refused, or has to wait for the replies to earlier ones.
func (s *respSession) makeRoomForCommand(spec *command.Spec, args [][]byte) bool {
	if s.queue.head != nil && s.srv.scarce() {
		s.hold(args)
		return false
	}
	queued := s.transaction.open && !endsTransaction(spec)
	if s.memory.request <= smallRequest && !queued && spec.Name != "watch" && s.queue.head == nil {
		return true
	}
	more := 0
	switch {
	case queued || spec.Name == "watch": // its part of transaction.cost is larger than requestCost
		more = s.memory.request / 2
	case spec.Wait != nil: // see block
		more = s.memory.request
	}
	err := s.charge(more)
	switch {
	case err == nil:
		return true
	case s.queue.head != nil:
		s.hold(args)
		return false
	case queued:
		s.transaction.fail()
	case s.transaction.open:
		s.dropTransaction()
	}
	s.replyError(spec, err)
	return false
}

func endsTransaction(spec *command.Spec) bool {
	return spec.Name == "exec" || spec.Name == "discard" || spec.Name == "reset" || spec.Name == "quit"
}

// fail frees the commands of a transaction that EXEC will not execute.
func (t *transaction) fail() { *t = transaction{open: true, broken: true, database: t.database} }

// makeRoomForRequest charges a native request.
func (s *nativeSession) makeRoomForRequest(req *wire.Request) error {
	s.memory.request = s.nativeCost(req)
	if s.needed() <= s.memory.charged || s.memory.request <= smallRequest && s.queue.open == 0 {
		return nil
	}
	err := s.charge(0)
	// A proxy port or router sends the small requests of some clients beside the large ones of others.
	if err != nil && s.memory.request <= smallRequest && s.account.TakeReserve(s.memory.request) {
		s.memory.charged += s.memory.request
		return nil
	}
	return err
}

// makeRoomForInput charges n more bytes of unread input. Without room, it ends the connection and
// returns false, because the rest of a command cannot be skipped.
func (s *Session) makeRoomForInput(n int) bool {
	more := 0
	if size := len(s.input.buf) + n; size > cap(s.input.buf) {
		more = size + size/4 // append allocates that much, while the old buffer still exists
	}
	if s.parked && len(s.input.buf) <= pauseInput {
		return true // the driver stops reading instead, see full
	}
	err := s.charge(more)
	if err == nil {
		return true
	}
	s.fail(metrics.ClosedBufferLimit, err)
	s.dropInput(err)
	return false
}

// chargeUnread charges the input that one read has left, or ends the connection. Without it, each of
// many connections could keep a whole read. A waiting session may keep it up to the limit itself.
func (s *Session) chargeUnread() {
	unread := len(s.input.buf) - s.input.off + s.resp.parser.Arguments()*argBytes
	if unread <= freeBytes || s.closing || s.parked && s.srv.buffers.Used() <= s.srv.buffers.Limit() {
		return
	}
	if !s.resp.held.full {
		s.memory.request = 0
	}
	if err := s.charge(0); err != nil {
		s.fail(metrics.ClosedBufferLimit, err)
		s.dropInput(err)
	}
}

// dropInput frees the requests of a closing connection that were not executed. err is the last reply.
func (s *Session) dropInput(err error) {
	s.input = inputBuffer{}
	s.resp.parser.Reset()
	s.resp.transaction.reset()
	s.resp.held = heldCommand{}
	s.memory.request = 0
	var refusal *wire.Error
	if s.proto == metrics.ProtocolNative && errors.As(err, &refusal) {
		s.w.Buf = wire.AppendErrorReply(s.w.Buf, 0, refusal.Status, 0, refusal.Text)
	} else {
		request.WriteError(s.resp.writer(), err)
		s.drain()
	}
	s.recount()
}

// limitNewOutput ends the connection if its latest replies have exceeded buffer-limit. The reply to
// a write cannot be refused, and an event loop serves many connections before it sends anything.
func (s *Session) limitNewOutput() {
	if len(s.w.Buf) > budget.Small && s.srv.buffers.Used() > s.srv.buffers.Limit() {
		s.limitOutput(0)
	}
	if s.abrupt {
		s.w.Buf, s.gate.free = nil, nil
		s.recount()
	}
}

// keep charges n bytes until the reply of the wait is in the output.
func (w *wait) keep(n int) {
	w.cost += n
	w.s.memory.waiting += n
}

// release ends the charge of keep.
func (w *wait) release() { w.keep(-w.cost) }
