package store

import "math"

// This file supports checking that a key that was read as absent has not been written since. An
// existing key is easy to check, because it carries a version, which is the index of the log entry
// that last wrote it. An absent key has no version, and it may have been created and removed again
// in the meantime.
//
// Instead of keeping a tombstone for each removed key, each lock stripe (a section of the table)
// tracks the highest version among the entries that it has removed. For example, suppose that a
// replica finds key k absent at log index 100, and later asks the leader to confirm the read:
//   - If k is still absent and its stripe's bound is at most 100, no entry written after the read
//     has been removed. Therefore k has been absent throughout.
//   - If the bound is 105, the removed entry may have been k, so the read must be treated as stale.
//     This is conservative, because it may have been another key in the stripe.

// removedUnknown is the value of shard.removed after an operation that changes keys wholesale, such
// as a flush, a swap or loading a snapshot.
const removedUnknown = math.MaxUint64

// HighestRemoved returns an upper bound on the versions of all entries that have been removed from
// the stripe. If known is false, the caller must call Table.BoundRemovals to establish a bound.
func (s *Stripe) HighestRemoved() (version uint64, known bool) {
	return s.shard.removed, s.shard.removed != removedUnknown
}

// BoundRemovals sets the bound that HighestRemoved returns for every stripe that does not have one.
// index must be the index of the last log entry that was applied to the table. That is a valid
// bound, because no entry can have had a higher version.
func (t *Table) BoundRemovals(index uint64) {
	t.LockAll()
	defer t.UnlockAll()
	for i := range t.stripes {
		if d := t.stripes[i].shard; d.removed == removedUnknown {
			d.removed = index
		}
	}
}
