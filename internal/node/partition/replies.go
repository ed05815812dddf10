package partition

import (
	"bytes"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A partition stores the replies to a session's writes, so that a retried write returns its
// original reply instead of being executed twice. A command.Session identifies one write by the
// client's session ID and a sequence number, and command.AppendOnce adds it to the write's log
// entry.
//
// The state machine normally detects a retry when it applies the entry. That is too late for
// callers that execute a write before they submit it, such as scripts, so this file lets them check
// in advance. Outcome reports whether the write has already run, and CanStoreReply reports whether
// there is enough memory to store its reply.

// Outcome looks up a session's write that was submitted with command.AppendOnce. It returns the
// stored result if p has already executed the write, or a result with status SessionExpired if p
// can no longer tell. isNew is true if the write has not been executed and may run now.
func (w *Writer) Outcome(p *Partition, session command.Session) (r command.Result, isNew bool) {
	// Lock only once for both lookups, because every script in a session goes through this method.
	p.mu.Lock()
	defer p.mu.Unlock()
	r, isNew = p.group.OutcomeAt(session, 0)
	// The first lookup uses the time of the last entry. As of that time, a new session can appear
	// to start in the future and be reported as expired, so check an apparent expiry again at the
	// current time.
	if r.Status == wire.SessionExpired {
		r, isNew = p.group.OutcomeAt(session, p.nextTimestamp(w.set.Now()))
	}
	r.Bytes = bytes.Clone(r.Bytes)
	return r, isNew
}

// CanStoreReply reports whether p can store a reply of the given size for a write that uses
// command.AppendOnce. If it cannot, CanStoreReply submits an empty entry that advances p's clock,
// so that the replies of dead clients expire soon.
func (w *Writer) CanStoreReply(p *Partition, session command.Session, bytes int) bool {
	p.mu.Lock()
	ok := p.group.CanStoreReply(session, bytes, p.Clients.Budget(session))
	p.mu.Unlock()
	if !ok {
		// An error can be ignored, because the next call tries again.
		_, _ = w.Submit(p, w.set.Now(), command.AppendClock(command.Begin(nil)), nil)
	}
	return ok
}

// OutcomeAt is like Writer.Outcome, but for an entry with the timestamp now (in Unix milliseconds),
// which may be much later than the last applied entry.
func (p *Partition) OutcomeAt(session command.Session, now int64) (r command.Result, isNew bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r, isNew = p.group.OutcomeAt(session, p.nextTimestamp(now))
	r.Bytes = bytes.Clone(r.Bytes)
	return r, isNew
}

// nextTimestamp returns the timestamp for an entry that is written at time now. On a standby
// cluster, which replays the writes of another cluster, it is earlier than now. p.mu must be held.
func (p *Partition) nextTimestamp(now int64) int64 {
	return p.set.Standby.Timestamp(p.group.LogTime(), p.holds.limit(HoldsWrites, now))
}
