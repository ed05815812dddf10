package server

// gate holds replies back until the log is safe up to the position that they depend on: durable with fsync always
// (node.Safe). The data changes as soon as a write arrives, so a reply to a write, and a reply to a read that has seen
// it, must not be sent earlier.
//
// Replies to RESP requests keep their order: a reply also waits for all earlier ones. Native replies have no order,
// so those that depend on nothing are sent at once.
type gate struct {
	// until is the log position that the output in Session.w depends on. It never decreases.
	until uint64
	// free lists the parts of that output that depend on nothing, in ascending order.
	free []span

	held  []heldReplies // oldest first; their positions ascend
	bytes int           // size of the replies in held
	late  []lateCalls   // of the replies in held; their positions ascend
}

// span is a part of a buffer: [from:to].
type span struct{ from, to int }

type heldReplies struct {
	buf []byte
	pos uint64
}

// depend records that the session's output depends on the log up to pos.
func (s *Session) depend(pos uint64) { s.gate.until = max(s.gate.until, pos) }

// beginUnorderedReply begins a native request. The caller passes the result to endUnorderedReply after it has executed the request.
func (s *Session) beginUnorderedReply() (start int, until uint64) {
	start, until = len(s.w.Buf), s.gate.until
	s.gate.until = 0
	return start, until
}

// endUnorderedReply ends a native request. If its reply depends on nothing that is not safe yet, the reply will not wait for the
// others. Otherwise endUnorderedReply returns true.
func (s *Session) endUnorderedReply(start int, until uint64) (waits bool) {
	g := &s.gate
	waits = !s.srv.local.Safe(g.until)
	if end := len(s.w.Buf); end > start && !waits {
		if last := len(g.free) - 1; last >= 0 && g.free[last].to == start {
			g.free[last].to = end
		} else {
			g.free = append(g.free, span{start, end})
		}
	}
	g.until = max(g.until, until)
	return waits
}

// next takes the next replies that may be sent now, or returns nil. The caller owns the buffer. Drivers call next
// after node.Settle, until it returns nil.
func (s *Session) next() []byte {
	out := s.takeSafe()
	if s.memory.charged > 0 {
		s.recount() // the driver charges the output from now on
	}
	if len(s.gate.late) > 0 { // afterwards, because the log may become safe at any moment, and no call of next follows the last reply
		s.countLate()
	}
	return out
}

func (s *Session) takeSafe() []byte {
	g := &s.gate
	if len(s.w.Buf) > 0 {
		out := s.w.Buf
		s.w.Buf = nil
		if len(g.held) == 0 && s.srv.local.Safe(g.until) {
			g.free = g.free[:0]
			return out
		}
		if out = g.hold(out); len(out) > 0 {
			return out
		}
	}
	return g.release(s.srv.local.Safe)
}

// hold keeps output, and returns the part of it that depends on nothing.
func (g *gate) hold(out []byte) (free []byte) {
	if len(g.free) > 0 {
		var rest []byte
		at := 0
		for _, f := range g.free {
			rest = append(rest, out[at:f.from]...)
			free = append(free, out[f.from:f.to]...)
			at = f.to
		}
		out = append(rest, out[at:]...)
		g.free = g.free[:0]
	}
	if len(out) > 0 {
		g.held = append(g.held, heldReplies{out, g.until})
		g.bytes += len(out)
	}
	return free
}

// release takes the oldest replies if they may be sent.
func (g *gate) release(safe func(pos uint64) bool) []byte {
	if len(g.held) == 0 || !safe(g.held[0].pos) {
		return nil
	}
	out := g.held[0].buf
	g.bytes -= len(out)
	copy(g.held, g.held[1:])
	g.held[len(g.held)-1] = heldReplies{}
	if g.held = g.held[:len(g.held)-1]; len(g.held) == 0 && cap(g.held) > keepHeld {
		g.held = nil
	}
	return out
}

// keepHeld is the maximum length of the list that an idle connection keeps.
const keepHeld = 16
