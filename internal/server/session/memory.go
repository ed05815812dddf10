package session

// Memory tracks the memory used by a connection's requests, in bytes. It is used only by the
// session's goroutine. The total is charged to Session.Account in fixed steps, so accounting for a
// small request usually takes a single comparison.
//
// A request is charged before it is executed, and the charge covers every copy that execution will
// make. If the reply is deferred, the PendingReply takes over the charge. As a result, commands do
// not need to do any accounting of their own.
type Memory struct {
	session *Session

	Request int // the request being executed
	waiting int // requests that are waiting for their replies
	buffers int // the session's own buffers, as of the last call to Needed
	Charged int // amount charged to the account for the above and the transaction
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
func (s *Shared) RequestCost(size, args int) int {
	cost := 2*size + args*ArgBytes
	if size > freeBytes {
		cost += int(s.Live.Current().ReplicationBytes(int64(size)))
	}
	return cost
}

// Needed measures the session's buffers and returns the total that should currently be charged.
func (m *Memory) Needed() int {
	s := m.session
	parser, transaction := s.FrontEnd.Memory()
	m.buffers = cap(s.input.buf) + parser + s.Queue.freeCount*pendingReplyBytes + s.State.BackendBytes
	m.countOutput()
	return m.Request + m.waiting + m.buffers + transaction - freeBytes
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
	return m.Request+m.waiting+m.buffers+transaction-freeBytes <= m.Charged
}

// Charge ensures that the account covers the session's current memory plus more bytes. It returns
// an error if the budget is exhausted.
func (m *Memory) Charge(more int) error {
	s := m.session
	missing := m.Needed() + more - m.Charged
	if missing <= 0 {
		return nil
	}
	missing = roundToStep(missing)
	if err := s.Shared.TakeBuffers(&s.Account, missing); err != nil {
		return err
	}
	m.Charged += missing
	return nil
}

func roundToStep(n int) int { return (n + chargeStep - 1) / chargeStep * chargeStep }

// Recount brings the account up to date after a batch of requests or replies.
func (m *Memory) Recount() {
	need := m.Needed()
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
