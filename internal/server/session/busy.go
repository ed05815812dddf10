package session

// Busy tracks whether a client's commands should be rejected with the BUSY error. As in Redis, that
// happens while a script has been running for longer than busy-reply-threshold. Each connection has
// its own Busy, and updates it before every batch of input. In a cluster, the script may be running
// on another node, so the information can be slightly out of date.
type Busy struct {
	On bool // a script has exceeded busy-reply-threshold
	// notBefore is the Unix time in milliseconds until which On stays false. See NoteEndOfScript.
	notBefore int64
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
