package session

// Busy tracks whether a client's commands should be rejected with the BUSY error because a script
// has been running for too long.
type Busy struct {
	On        bool  // a script has exceeded busy-reply-threshold
	notBefore int64 // in Unix milliseconds; see NoteEndOfScript
}

// update recomputes b.On. overdue reports whether a script is currently running past the threshold.
func (b *Busy) update(overdue bool, nowMs int64) {
	if !overdue {
		*b = Busy{}
		return
	}
	b.On = nowMs >= b.notBefore
}

// NoteEndOfScript is called when the client receives the reply to a script. If that script caused
// the BUSY state, the node that ran it may report that it finished only after the reply has
// arrived. NoteEndOfScript suppresses BUSY for a short time so that the client's next commands are
// not rejected.
func (b *Busy) NoteEndOfScript(nowMs int64) {
	const graceMs = 500
	if b.On {
		*b = Busy{notBefore: nowMs + graceMs}
	}
}
