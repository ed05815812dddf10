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
	// On a single node, a refused entry does not reach the log, so it does not advance the log's time. By that time,
	// an expired session may look valid, and a new one may seem to start in the future.
	if (isNew || r.Status == wire.SessionExpired) && p.IsStandalone() {
		next := w.set.c.Standby.Timestamp(p.group.LogTime(), w.set.Now()) // the time that the entry would get
		r, isNew = p.group.OutcomeAt(id, next)
	}
	r.Bytes = bytes.Clone(r.Bytes)
	return r, isNew
}

// CanStoreReply reports whether p can store a reply of this many bytes for a write with command.AppendOnce.
// If not, it advances the log time of p, so that the replies of dead clients are dropped soon.
func (w *Writer) CanStoreReply(p *Partition, id command.Session, bytes int) bool {
	p.mu.Lock()
	ok := p.group.CanStoreReply(id, bytes, p.clients.Budget(id))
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
	r, isNew = p.group.OutcomeAt(id, now)
	r.Bytes = bytes.Clone(r.Bytes)
	return r, isNew
}
