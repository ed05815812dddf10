package session

// Memory counts the memory of a connection's requests, in bytes. Only the session's goroutine
// uses it. The sum is charged to Session.Account in steps, so a small request costs one comparison.
//
// A request is charged before it is executed, for all copies that its execution makes. If its reply
// has to wait, the pending reply keeps that charge. So commands need no accounting of their own.
type Memory struct {
	session *Session

	Request int // the request that is being executed
	waiting int // requests that have no reply yet
	buffers int // the session's own buffers, at the last call of Needed
	output  int // the part of buffers that is output, and counts in Shared.Unsent
	Charged int // the part of the account that covers these and the transaction
}

const (
	// freeBytes are part of the charge for the connection itself.
	freeBytes = 8 << 10
	// chargeStep is the unit in which a session charges its account.
	chargeStep = 16 << 10
	// SmallRequest is the cost up to which a request that leaves nothing behind is never refused.
	SmallRequest = 4 << 10

	// ArgBytes is the memory of an argument beside its bytes: its slice headers, and the header of its copy.
	ArgBytes = 96
	// ItemBytes is the same for an item of a native batch, or a command in a transaction.
	ItemBytes = 256
	// pendingReplyBytes is the memory of a pending reply with a small reply.
	pendingReplyBytes = 1 << 10
)

// RequestCost returns the memory that a request of size bytes needs beside the input buffer: a copy
// of its arguments, and its encoding for the log or for another node.
func RequestCost(size, args int) int { return 2*size + args*ArgBytes }

// Needed returns what the session has to charge now.
func (m *Memory) Needed() int {
	s := m.session
	parser, transaction := s.FrontEnd.Memory()
	m.buffers = cap(s.input.buf) + parser + s.Queue.freeCount*pendingReplyBytes + s.State.BackendBytes
	m.countOutput()
	m.buffers += m.output
	return m.Request + m.waiting + m.buffers + transaction - freeBytes
}

// countOutput counts a large output buffer among the unsent replies, until the driver takes it.
func (m *Memory) countOutput() {
	s := m.session
	size := len(s.Out.Buf)
	if size <= freeBytes || s.Closed() {
		size = 0
	}
	if size != m.output {
		s.countReplies(size - m.output)
		m.output = size
	}
}

// Covers reports whether the current request needs no call of Charge. transaction is as in
// FrontEnd.Memory.
func (m *Memory) Covers(transaction int) bool {
	return m.Request+m.waiting+m.buffers+transaction-freeBytes <= m.Charged
}

// Charge makes sure that the account covers the session's memory and more bytes.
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

// Recount updates the account after a batch of requests or replies.
func (m *Memory) Recount() {
	need := m.Needed()
	if need <= 0 && m.Charged == 0 {
		return
	}
	need = roundToStep(max(need, 0))
	// One spare step stays charged, so that a connection near a boundary does not change the account each time.
	overcharged := need < m.Charged-chargeStep || (need == 0 && m.Charged > 0)
	if need > m.Charged || overcharged {
		m.session.Account.Add(need - m.Charged)
		m.Charged = need
	}
}

// Charge charges n bytes until the reply is in the output.
func (w *PendingReply) Charge(n int) {
	w.cost += n
	w.s.Memory.waiting += n
}
