package node

import (
	"github.com/prakashpandey/vegadb/internal/command"
)

// A single node can also change its tables first, and log the change afterwards. The caller keeps the
// partitions and stripes locked in between, and undoes the change if the log refuses it:
//
//	index, ok := n.LockSolo(p, now, true)
//	…                                  // lock stripes, change keys with the version index
//	pos, err := n.SubmitApplied(now, parts)
//	…                                  // unlock the stripes
//	p.UnlockSolo()

// LockSolo locks a partition of a single node against all other writes, and returns the index of its
// next log entry. If wait is false, it does not wait for the lock. ok is false if the lock is busy, or if
// Submit would do more with an entry than append and apply it: the caller must use Submit then.
func (n *Node) LockSolo(p *Partition, now int64, wait bool) (index uint64, ok bool) {
	switch {
	case p.mode.Load() != modeSolo:
		return 0, false
	case wait:
		p.mu.Lock()
	case !p.mu.TryLock():
		return 0, false
	}
	if p.mode.Load() != modeSolo || n.admit() != nil || p.hold != nil || n.standby.On() ||
		p.group.LogTime().Ahead(now) || n.limit.Strained() || n.solo.needsTimeline(p) {
		p.mu.Unlock()
		return 0, false
	}
	return p.group.Last() + 1, true
}

// UnlockSolo ends LockSolo.
func (p *Partition) UnlockSolo() { p.mu.Unlock() }

// Watches reports whether the change feed records a key. It compares the key before and after an entry
// is applied, so SubmitApplied must not be used for that key. The caller has called LockSolo.
func (p *Partition) Watches(key []byte) bool { return p.group.Watches(key) }

// MayStoreReply reports whether a write is new, and the partition has room for a reply of this many
// bytes: see Outcome and HasRoom. The caller has called LockSolo. now is the time that the entry will get,
// because recovery checks the session again at that time.
func (p *Partition) MayStoreReply(id command.Session, bytes int, now int64) bool {
	budget := p.clients.Budget(id)
	_, isNew := p.group.OutcomeAt(id, now)
	return isNew && p.group.HasRoom(id, bytes, budget)
}

// SubmitApplied is SubmitAll for entries whose ops the caller has executed already. It has called
// LockSolo for each part. After an error the log has none of them, and the caller must undo the ops.
func (n *Node) SubmitApplied(now int64, parts []Part) (pos uint64, err error) {
	if n.clustered.Load() {
		return 0, ErrClustered
	}
	for i := range parts {
		parts[i].Partition.prepare(now, parts[i].Entry)
	}
	pos, err = n.solo.appendAll(parts)
	for i := 0; i < len(parts) && err == nil; i++ {
		p := parts[i].Partition
		p.group.SetApplied(true)
		p.group.Accept(parts[i].Entry)
		err = n.solo.apply(p, p.rec.Index, parts[i].Entry, nil)
		p.group.SetApplied(false)
	}
	return pos, err
}
