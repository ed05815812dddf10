package partition

import (
	"github.com/prakashpandey/vegadb/internal/command"
)

// This file lets a standalone node, one that does not use Raft, modify its tables first and log the
// change afterward. This reverses the usual order of Submit. The caller keeps the partitions and
// the tables' lock stripes locked in between, so that nobody else can observe the change, and
// undoes it if the log rejects it:
//
//	index, ok := w.LockStandalone(p, now, true)
//	…                                  // lock the stripes and modify keys, using index as their version
//	pos, err := w.SubmitApplied(now, parts)
//	…                                  // unlock the stripes
//	p.UnlockStandalone()

// LockStandalone locks a standalone partition against all other writes, and returns the index of
// its next log entry.
//
// It fails, and the caller must use Submit instead, if the lock is busy and wait is false, if the
// write might be rejected or delayed (for example under memory pressure; see admitsInPlace), or if
// Submit would have to write an internal entry first, which would use up the returned index.
func (w *Writer) LockStandalone(p *Partition, now int64, wait bool) (index uint64, ok bool) {
	switch {
	case p.Mode() != ModeStandalone:
		return 0, false
	case wait:
		p.mu.Lock()
	case !p.mu.TryLock():
		return 0, false
	}
	// An internal entry is needed if the log time, the timestamp of the partition's last entry, is
	// ahead of the clock and must be moved back. The first write after a restart also needs one, to
	// start a timeline, which distinguishes new entries from lost ones that had the same indexes.
	if !(standaloneWriter{w.set}).admitsInPlace(p) || p.group.LogTime().Ahead(now) || p.needsTimeline() {
		p.mu.Unlock()
		return 0, false
	}
	// The request may report an expiry without logging anything.
	p.writeFloor = max(p.writeFloor, now)
	return p.group.Last() + 1, true
}

// UnlockStandalone releases the lock acquired by LockStandalone.
func (p *Partition) UnlockStandalone() { p.mu.Unlock() }

// Watches reports whether the change feed records changes to key. The feed compares the key before
// and after an entry is applied, so SubmitApplied must not be used for such a key. The caller must
// have called LockStandalone.
func (p *Partition) Watches(key []byte) bool { return p.group.Watches(key) }

// MayStoreReply reports whether the session's write is new, rather than a retry, and the partition
// can store a reply of the given size, which it would return for a retry. It combines Outcome and
// CanStoreReply. now must be the timestamp that the entry will have, because recovery checks the
// session again as of that time. The caller must have called LockStandalone.
func (p *Partition) MayStoreReply(session command.Session, bytes int, now int64) bool {
	budget := p.Clients.Budget(session)
	_, isNew := p.group.OutcomeAt(session, now)
	return isNew && p.group.CanStoreReply(session, bytes, budget)
}

// SubmitApplied is like SubmitAll, which atomically logs and applies one entry (a Part) per
// partition, but for entries whose operations the caller has already executed. It returns the
// write's position in the log. The caller must have called LockStandalone for each part. If
// SubmitApplied returns an error, none of the entries was logged, and the caller must undo the
// operations. The parts must not have sinks.
func (w *Writer) SubmitApplied(now int64, parts []Part) (pos uint64, err error) {
	for i := range parts {
		if err := w.set.admitWriter(&parts[i], nil); err != nil {
			return 0, err
		}
	}
	// A standby cluster accepts only the writes that it replays from its primary. admitWriter was
	// given no writes, so it skipped that check. false means that this write is not such a replay.
	if err := w.set.Standby.Admit(false); err != nil {
		return 0, err
	}
	for i := range parts {
		parts[i].Partition.prepare(now, parts[i].Entry)
	}
	pos, err = standaloneWriter{w.set}.appendAll(parts)
	for i := 0; i < len(parts) && err == nil; i++ {
		p := parts[i].Partition
		// Advance the state machine past the entry without executing its operations again.
		p.group.SetApplied(true)
		err = p.applyPrepared(&parts[i])
		p.group.SetApplied(false)
	}
	return pos, err
}
