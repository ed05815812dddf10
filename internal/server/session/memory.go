package session

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Memory tracks the memory that a connection charges to Session.Account. It is used only by the
// session's goroutine. Replies and working memory are charged through leases. Input is charged in
// fixed steps, so accounting for a small request usually takes a single comparison.
//
// A request is charged before it is executed, and the charge covers every copy of its arguments
// that execution will make. If the reply is deferred, the PendingReply takes over the charge.
type Memory struct {
	session *Session

	request int // the request being executed
	waiting int // requests that are waiting for their replies
	buffers int // the session's own buffers, as of the last call to Needed
	Charged int // amount charged to the account for the above and the transaction
	next    inputReservation

	lease  budget.Lease // of the request that is being executed
	retry  *Retry       // nil unless a request is going to be repeated
	output budget.Lease // pays for Session.Out
	unsent budget.Lease // pays for the output that the gate or the driver holds

	// evicted is set, by any goroutine, once the connection has been told to discard its requests
	// and close.
	evicted atomic.Bool
}

// init opens the account of s, and ties the session's reply and output to their leases.
func (m *Memory) init(s *Session) {
	s.Account.Open(s.Shared.Buffers)
	m.session = s
	m.lease = s.Account.Lease()
	m.output = s.Account.Lease()
	m.unsent = s.Account.Lease()
	s.Reply.Lease = &m.lease
	s.Out = resp.NewWriter(2, &m.output)
}

const (
	// freeBytes is the amount of memory that a session may use without a charge, because the fixed
	// cost of the connection already covers it.
	freeBytes = 8 << 10
	// chargeStep is the granularity with which a session charges its account.
	chargeStep = 16 << 10
	// SmallRequest is the cost up to which a request is never rejected for lack of memory, provided
	// that it retains nothing afterward.
	SmallRequest = 4 << 10

	// ArgBytes is the memory overhead of an argument, in addition to its contents. It covers the
	// argument's slice headers and the header of its copy.
	ArgBytes = 96
	// ItemBytes is the memory overhead of an item in a native batch request, or of a command in a
	// transaction.
	ItemBytes = 256
	// pendingReplyBytes is the memory used by a PendingReply that holds a small reply.
	pendingReplyBytes = 1 << 10
)

// RequestCost returns the memory that a request of the given size and argument count needs in
// addition to the input buffer. This covers a copy of its arguments and its encoding for the log or
// for another node. A very large request also pays for its replication.
func (m *Memory) RequestCost(size, args int) int {
	cost := 2*size + args*ArgBytes
	if size > freeBytes {
		cost += int(m.session.Shared.Live.Current().ReplicationBytes(int64(size)))
	}
	return cost
}

// SetRequest records the cost of the request that is about to be executed.
func (m *Memory) SetRequest(cost int) { m.request = cost }

// Request returns the cost of the request that is being executed.
func (m *Memory) Request() int { return m.request }

// Needed measures the session's buffers and returns the total that should currently be charged.
func (m *Memory) Needed() int {
	s := m.session
	parser, transaction := s.FrontEnd.Memory()
	m.buffers = cap(s.input.buf) + parser + s.Queue.freeCount*pendingReplyBytes + s.State.BackendBytes
	m.countOutput()
	return m.request + m.waiting + m.buffers + transaction - freeBytes
}

// countOutput charges for a large output buffer, until the driver takes the buffer.
func (m *Memory) countOutput() {
	if out := &m.session.Out; len(out.Buf) > freeBytes || out.Charged() > 0 {
		out.Charge()
	}
}

// Covers reports whether the existing charge already covers the current request, so that Charge
// need not be called. transaction is the value returned by FrontEnd.Memory.
func (m *Memory) Covers(transaction int) bool {
	return m.request+m.waiting+m.buffers+transaction-freeBytes <= m.Charged
}

// Charge ensures that the account covers the session's current memory plus more bytes. It returns
// an error if the budget is exhausted.
func (m *Memory) Charge(more int) error { return m.charge(more, (*Reclaimer).Take) }

// tryCharge is like Charge, but a failure does not count as a rejected request.
func (m *Memory) tryCharge(more int) error { return m.charge(more, (*Reclaimer).tryTake) }

func (m *Memory) charge(more int, take func(*Reclaimer, *budget.Account, int) error) error {
	s := m.session
	missing := m.Needed() + more - m.Charged
	if missing <= 0 {
		return nil
	}
	missing = roundToStep(missing)
	if err := take(&s.Shared.Reclaimer, &s.Account, missing); err != nil {
		return err
	}
	m.Charged += missing
	return nil
}

// ChargeFromReserve charges for the current request from the part of the budget that is kept for
// small requests, and reports whether it could.
func (m *Memory) ChargeFromReserve() bool {
	if !m.session.Account.TakeReserve(m.request) {
		return false
	}
	m.Charged += m.request
	return true
}

func roundToStep(n int) int { return (n + chargeStep - 1) / chargeStep * chargeStep }

// Recount brings the account up to date after a batch of requests or replies.
func (m *Memory) Recount() {
	need := max(m.Needed(), m.next.total)
	if need <= 0 && m.Charged == 0 {
		return
	}
	need = roundToStep(max(need, 0))
	// Leave up to one extra step charged, so that a connection whose usage hovers around a step
	// boundary does not update the account every time.
	overcharged := need < m.Charged-chargeStep || (need == 0 && m.Charged > 0)
	if need > m.Charged || overcharged {
		m.session.Account.Add(need - m.Charged)
		m.Charged = need
	}
}

// Charge charges n bytes to the session until the reply is moved to the output.
func (w *PendingReply) Charge(n int) {
	w.cost += n
	w.s.Memory.waiting += n
}
