package server

// heldCommand is a parsed command, with stored keys, that must wait until the commands before it are complete.
type heldCommand struct {
	full bool
	argsCopy
}

// hold stores a command and stops reading input.
func (s *respSession) hold(args [][]byte) {
	s.parked = true
	s.resp.held.full = true
	s.resp.held.set(args)
}

// resumeHeld executes the stored command, if there is one. It reports whether the session can continue.
func (s *respSession) resumeHeld() bool {
	h := &s.resp.held
	if !h.full {
		return true
	}
	h.full = false
	args := h.args
	h.args = nil // this command may stop the session again
	s.batch.Begin()
	spec, err := s.srv.table.Resolve(args)
	s.executeAs(spec, args, err)
	s.endBatch()
	if !h.full && len(args) <= keepArgs {
		clear(args) // they would keep the buffer in memory
		h.args = args[:0]
	}
	if cap(h.buf) > keepBufferBytes && !h.full {
		h.buf = nil
	}
	return !s.parked && !s.closing
}

// argsCopy is a copy of a command's arguments. It is needed because the session reuses its input buffer.
type argsCopy struct {
	buf  []byte
	args [][]byte
}

func (c *argsCopy) set(args [][]byte) {
	c.buf, c.args = c.buf[:0], c.args[:0]
	for _, arg := range args {
		c.buf = append(c.buf, arg...)
	}
	rest := c.buf
	for _, arg := range args {
		c.args = append(c.args, rest[:len(arg):len(arg)])
		rest = rest[len(arg):]
	}
}

// keepArgs is the maximum number of arguments that are kept for reuse.
const keepArgs = 64
