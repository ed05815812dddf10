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
