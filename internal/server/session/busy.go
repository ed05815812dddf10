package session

// Busy decides whether the commands of one client get the error BUSY.
type Busy struct {
	On        bool  // a script has exceeded busy-reply-threshold
	notBefore int64 // unix ms; see NoteEndOfScript
}

func (b *Busy) update(overdue bool, nowMs int64) {
	if !overdue {
		*b = Busy{}
		return
	}
	b.On = nowMs >= b.notBefore
}

// NoteEndOfScript is called with the reply to a script. If that script was the cause of BUSY, its node may
// report the end later than the reply has arrived. The client's next commands must not get BUSY meanwhile.
func (b *Busy) NoteEndOfScript(nowMs int64) {
	const reportMs = 500
	if b.On {
		*b = Busy{notBefore: nowMs + reportMs}
	}
}
