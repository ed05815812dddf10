package store

import (
	"fmt"
	"math/rand/v2"
	"testing"
)

// Removals arrive slightly out of order, as they do from concurrent writers, and overflow the list.
func TestRemovedAfter_CoversEveryRemovalAndOnlyRecentOnes(t *testing.T) {
	table, _ := newTable(t, Options{Stripes: 1, ListsRemovals: true})
	random := rand.New(rand.NewPCG(1, 0))
	const disorder = 8
	s := table.Stripe(0)
	s.Lock()
	defer s.Unlock()
	removedAt := map[uint64]uint64{}
	for n := uint64(disorder); n < 3*maxRemovals; n++ {
		key := fmt.Append(nil, n)
		h := table.Hash(key)
		s.Put(h, key, nil, Meta{Version: 1})
		removedAt[h] = n - random.Uint64N(disorder)
		s.Remove(h, key, removedAt[h])
		after := n - random.Uint64N(n)
		for h, version := range removedAt {
			if got := s.RemovedAfter(h, after); version > after && got < version {
				t.Fatalf("RemovedAfter(%d) = %d for a key that was removed at %d", after, got, version)
			}
		}
		after = n - min(n, maxRemovals/2-disorder)
		if got := s.RemovedAfter(table.Hash([]byte("other")), after); got > after {
			t.Fatalf("after %d removals, RemovedAfter(%d) = %d for a key that never existed", n, after, got)
		}
	}
}
