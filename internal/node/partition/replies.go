package partition

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// The stored replies of sessions, for callers that execute a write before they submit it: see command.AppendOnce.

// Outcome returns the result of a session's write with command.AppendOnce if p has executed it, or
// SessionExpired if p can no longer tell. isNew is true if the write may be executed.
func (w *Writer) Outcome(p *Partition, id command.Session) (r command.Result, isNew bool) {
	p.mu.Lock() // once for both lookups: each script of a session comes here
	defer p.mu.Unlock()
	r, isNew = p.group.OutcomeAt(id, 0)
	// By the time of the last entry, an expired session may look valid, and a new one may seem to start in the future.
	if r.Status == wire.SessionExpired {
		r, isNew = p.group.OutcomeAt(id, p.nextTimestamp(w.set.Now()))
	}
	r.Bytes = bytes.Clone(r.Bytes)
	return r, isNew
}

// CanStoreReply reports whether p can store a reply of this many bytes for a write with command.AppendOnce.
// If not, it advances the log time of p, so that the replies of dead clients are dropped soon.
func (w *Writer) CanStoreReply(p *Partition, id command.Session, bytes int) bool {
	p.mu.Lock()
	ok := p.group.CanStoreReply(id, bytes, p.Clients.Budget(id))
	p.mu.Unlock()
	if !ok {
		_, _ = w.Submit(p, w.set.Now(), command.AppendClock(command.Begin(nil)), nil) // the next attempt tries again
	}
	return ok
}

// OutcomeAt is Writer.Outcome for an entry with the time now (unix ms), which may be long after the last one.
func (p *Partition) OutcomeAt(id command.Session, now int64) (r command.Result, isNew bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r, isNew = p.group.OutcomeAt(id, p.nextTimestamp(now))
	r.Bytes = bytes.Clone(r.Bytes)
	return r, isNew
}

// nextTimestamp returns the time by which an entry that is written now is judged. On a standby, that is earlier than
// now. p.mu is held.
func (p *Partition) nextTimestamp(now int64) int64 {
	return p.set.Standby.Timestamp(p.group.LogTime(), now)
}
