package store

import "slices"

// This file lets a reader find out which write removed a key. A missing key has no version, but a
// reply that reveals its absence must wait until that write is durable. Each stripe therefore lists
// its latest removals, if Options.ListsRemovals is set.

// maxRemovals is the maximum length of a stripe's list. A full list forgets its older half.
const maxRemovals = 512

// A removal records the hash of a removed key.
type removal struct {
	hash uint64
	// version is the highest version of this removal and the earlier ones. Writes to different keys
	// can be applied out of order, but this keeps the list sorted.
	version uint64
}

// Remove is like Delete, on behalf of the write with the given version. See RemovedAfter.
func (s *Stripe) Remove(h uint64, key []byte, version uint64) {
	if !s.Delete(h, key) || s.removals == nil {
		return
	}
	if len(s.removals) == maxRemovals {
		s.removals = slices.Delete(s.removals, 0, maxRemovals/2)
	}
	version = max(version, s.removals[len(s.removals)-1].version)
	s.removals = append(s.removals, removal{h, version})
}

// RemovesAny records that the write with the given version may remove any key, as a flush does. It
// must be called before the keys are removed, and not concurrently with itself.
func (t *Table) RemovesAny(version uint64) { t.anyRemoved.Store(version) }

// RemovedAfter returns a version that is at least that of the last write to remove the key with hash
// h. It ignores writes up to version after, so the result is normally at most after. It is higher only
// after a removal of this key, of any key (see RemovesAny), or of hundreds of keys in this stripe.
func (s *Stripe) RemovedAfter(h, after uint64) uint64 {
	version := s.table.anyRemoved.Load()
	for i, r := range slices.Backward(s.removals) {
		if r.version <= after {
			break
		}
		if r.hash == h || i == 0 {
			return max(version, r.version)
		}
	}
	return version
}
