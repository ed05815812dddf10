package store

import "math"

// A replica may find that a key is absent and then ask the leader whether the key has existed at
// any point since that read. The entries alone cannot answer that question, because the key may
// have been written and then removed again. Each stripe therefore tracks the highest version among
// the entries that it has removed. A version is the index of the log entry that last wrote the key,
// so if this bound is no higher than the index at which the replica read, no newer entry has been
// removed.

// removedUnknown is the value of shard.removed after an operation that changes keys wholesale, such
// as a flush, a swap or loading a snapshot.
const removedUnknown = math.MaxUint64

// HighestRemoved returns an upper bound on the versions of all entries that have been removed from
// the stripe. If known is false, the caller must call Table.BoundRemovals to establish a bound.
func (s *Stripe) HighestRemoved() (version uint64, known bool) {
	return s.shard.removed, s.shard.removed != removedUnknown
}

// BoundRemovals sets the bound that HighestRemoved returns for every stripe that does not have one.
// index must be the index of the last log entry that was applied to the table.
func (t *Table) BoundRemovals(index uint64) {
	t.LockAll()
	defer t.UnlockAll()
	for i := range t.stripes {
		if d := t.stripes[i].shard; d.removed == removedUnknown {
			d.removed = index
		}
	}
}
