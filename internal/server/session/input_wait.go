package session

import (
	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/buffers"
)

// This file lets a large RESP command wait for the memory that its input needs. The session reserves
// that memory as soon as the command announces its size. While it waits, the driver stops reading, so
// most of the command stays in the socket.
//
// If the wait fails, the session goes on without a reservation, and the ordinary charges for input
// report the error. They also cover any further values of the command, because waiting for each of
// them would mean waiting with much of the command in memory.
//
// Native requests do not wait here. Many share one connection, and their senders retry after BUSY.

// inputReservation describes the memory for the next command in the input.
type inputReservation struct {
	total     int // the least that stays charged until the command has arrived, or 0
	buffer    int // the capacity of the input buffer that total includes
	isWaiting bool
	hasFailed bool
}

// ExpectCommand is called for an incomplete command that will have at least the given size, of which
// some bytes have arrived. It pauses the session if the command has to wait.
func (s *Session) ExpectCommand(size, arrived int) {
	// maxRatio keeps a client from tying up free memory by sending just a header. nextRead allows for
	// the commands that arrive together with the end of this one.
	const maxRatio, nextRead = 32, 64 << 10
	m := &s.Memory
	if size <= budget.Prompt || arrived <= freeBytes || m.next != (inputReservation{}) {
		return
	}
	buffer := buffers.Capacity(size + nextRead)
	more := max(buffer-cap(s.input.buf), 0) + m.RequestCost(size, 0) + SmallRequest
	if size/maxRatio <= arrived || s.Shared.Buffers.Low(more) {
		s.reserveInput(more, buffer, arrived)
	}
}

// AdmitCommand is called before a complete command that is larger than budget.Prompt, once its cost has
// been passed to Memory.SetRequest. unread is the size of the command and the input behind it. If the
// result is false, the session has paused, and the front end must leave the command in the input.
func (s *Session) AdmitCommand(unread int) bool {
	m := &s.Memory
	cost := m.request
	switch {
	// The command can wait for the connection's earlier replies instead, and must not look as if it
	// were paid for.
	case s.Queue.Head != nil && m.next.total > 0:
		m.next = inputReservation{}
		m.request = 0
		m.Recount()
	case s.Queue.Head == nil && !m.next.hasFailed:
		s.reserveInput(cost, 0, unread)
	}
	if m.next.isWaiting {
		return false
	}
	m.next = inputReservation{}
	m.request = cost
	return true
}

// reserveInput reserves more bytes than the session is using, or starts to wait for them. While it
// waits, the session must be able to pay for the unread input that it has received.
func (s *Session) reserveInput(more, buffer, unread int) {
	m := &s.Memory
	m.request = 0
	err := m.tryCharge(more)
	if err == nil {
		m.next = inputReservation{total: m.Needed() + more, buffer: buffer}
		return
	}
	kept := max(buffers.Capacity(unread)-cap(s.input.buf), 0)
	if err != budget.ErrWaited || m.tryCharge(kept) != nil {
		m.next = inputReservation{hasFailed: true}
		return
	}
	m.next = inputReservation{total: m.Charged, isWaiting: true}
	s.paused = true
	s.barrier = true
	wait := s.NewPendingReply()
	wait.Detached = true
	var failure error
	wait.Then = func() {
		s.barrier = false
		if failure != nil {
			m.next = inputReservation{hasFailed: true}
			return
		}
		m.Charged += more
		m.next = inputReservation{total: m.Charged, buffer: buffer}
	}
	s.Account.AwaitInput(more, func(err error) {
		failure = err
		wait.Deliver()
	})
}
