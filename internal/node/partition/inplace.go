package partition

import (
	"github.com/prakashpandey/vegadb/internal/command"
)

// A single node can also change its tables first, and log the change afterwards. The caller keeps the
// partitions and stripes locked in between, and undoes the change if the log refuses it:
//
//	index, ok := w.LockStandalone(p, now, true)
//	…                                  // lock stripes, change keys with the version index
//	pos, err := w.SubmitApplied(now, parts)
//	…                                  // unlock the stripes
//	p.UnlockStandalone()

// LockStandalone locks a partition of a single node against all other writes, and returns the index of its next log
// entry. If wait is false, it does not wait for the lock. ok is false if the lock is busy, if admitsInPlace refuses,
// or if Submit would have to write an internal entry first. The caller must use Submit then.
func (w *Writer) LockStandalone(p *Partition, now int64, wait bool) (index uint64, ok bool) {
	switch {
	case p.Mode() != ModeStandalone:
		return 0, false
	case wait:
		p.mu.Lock()
	case !p.mu.TryLock():
		return 0, false
	}
	if !(standaloneWriter{w.set}).admitsInPlace(p) || p.group.LogTime().Ahead(now) || p.needsTimeline() {
		p.mu.Unlock()
		return 0, false
	}
	return p.group.Last() + 1, true
}

// UnlockStandalone ends LockStandalone.
func (p *Partition) UnlockStandalone() { p.mu.Unlock() }

// Watches reports whether the change feed records a key. It compares the key before and after an entry
// is applied, so SubmitApplied must not be used for that key. The caller has called LockStandalone.
func (p *Partition) Watches(key []byte) bool { return p.group.Watches(key) }

// MayStoreReply reports whether a write is new, and the partition can store a reply of this many
// bytes: see Outcome and CanStoreReply. The caller has called LockStandalone. now is the time that the entry will get,
// because recovery checks the session again at that time.
func (p *Partition) MayStoreReply(id command.Session, bytes int, now int64) bool {
	budget := p.Clients.Budget(id)
	_, isNew := p.group.OutcomeAt(id, now)
	return isNew && p.group.CanStoreReply(id, bytes, budget)
}

// SubmitApplied is SubmitAll for entries whose ops the caller has executed already. It has called
// LockStandalone for each part. After an error the log has none of them, and the caller must undo the ops.
func (w *Writer) SubmitApplied(now int64, parts []Part) (pos uint64, err error) {
	for i := range parts {
		if err := w.set.admitWriter(&parts[i], nil); err != nil {
			return 0, err
		}
	}
	if err := w.set.Standby.Admit(false); err != nil {
		return 0, err
	}
	for i := range parts {
		parts[i].Partition.prepare(now, parts[i].Entry)
	}
	pos, err = standaloneWriter{w.set}.appendAll(parts)
	for i := 0; i < len(parts) && err == nil; i++ {
		p := parts[i].Partition
		p.group.SetApplied(true)
		err = p.applyPrepared(parts[i].Entry, nil)
		p.group.SetApplied(false)
	}
	return pos, err
}
