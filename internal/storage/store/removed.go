package store

import "math"

// A read that has found a key absent on another replica asks the leader whether the key has existed since
// then. A key that was written and removed again leaves no entry. So each stripe remembers the highest
// version that it has removed.

// removedUnknown is shard.removed after a change of all keys: a flush, a swap, or a loaded snapshot.
const removedUnknown = math.MaxUint64

// HighestRemoved returns a version that no removed entry of the stripe has exceeded. If known is false,
// call Table.BoundRemovals first.
func (s *Stripe) HighestRemoved() (version uint64, known bool) {
	return s.shard.removed, s.shard.removed != removedUnknown
}

// BoundRemovals makes HighestRemoved known. index is that of the last entry that was applied to the table.
func (t *Table) BoundRemovals(index uint64) {
	t.LockAll()
	defer t.UnlockAll()
	for i := range t.stripes {
		if d := t.stripes[i].shard; d.removed == removedUnknown {
			d.removed = index
		}
	}
}
