package session

// This file finds out whether a client reads large replies quickly. The budget confines all other
// clients to a share of the memory, so that slow readers cannot starve fast ones.

const (
	// minProbeBytes is the smallest output that shows how fast a client reads. The kernel accepts
	// less than that even for a client that reads nothing.
	minProbeBytes = 256 << 10
	// A fast client reads its output within slowAfterMs, plus a millisecond for every fastBytesPerMs.
	slowAfterMs    = 1000
	fastBytesPerMs = 16 << 10
)

// A paceProbe times one large piece of output on its way to the socket.
type paceProbe struct {
	end int64 // the connection's total output up to the end of the piece; 0 if there is none
	due int64 // in Unix milliseconds
}

// begin starts timing the output that the driver has just taken, unless earlier output is being timed.
func (p *paceProbe) begin(s *Session, size int) {
	if p.end == 0 {
		p.end = s.Status.Activity.Out.Load()
		p.due = s.Shared.NowMs() + slowAfterMs + int64(size/fastBytesPerMs)
	}
}

// check records the client's pace once it is known. blocked is the number of bytes that the socket
// has not accepted yet.
func (p *paceProbe) check(s *Session, blocked int) {
	isSent := s.Status.Activity.Out.Load()-int64(blocked) >= p.end
	isLate := s.Shared.NowMs() > p.due
	if isSent || isLate {
		s.setFast(!isLate)
	}
	if isSent {
		p.end = 0
	}
}

// setFast records the client's pace. A node or router always counts as fast, because it forwards the
// requests of many clients and keeps their replies itself.
func (s *Session) setFast(fast bool) { s.Account.SetFast(fast || s.State.FromNode || s.fromRouter()) }
