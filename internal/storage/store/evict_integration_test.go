//go:build integration || long

package store

import (
	"bytes"
	"cmp"
	"container/list"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file continues evict_test.go with tests that are too slow to run by default.

// trace generates the keys that are read from a simulated cache. A key is written after each miss.
type trace struct {
	name string
	next func() uint64
}

// traces returns three typical workloads: a few popular keys, the same mixed with a scan of keys
// that are read only once, and keys that are popular for a limited time.
func traces() []trace {
	r := rand.New(rand.NewPCG(1, 2))
	zipf := rand.NewZipf(r, 1.1, 10, 1<<20)
	scan := uint64(1 << 40)
	at := uint64(0)
	return []trace{
		{"zipfian", zipf.Uint64},
		{"zipfian with one-third scans", func() uint64 {
			if r.IntN(3) == 0 {
				scan++
				return scan
			}
			return zipf.Uint64()
		}},
		{"temporarily popular", func() uint64 {
			at++
			// The lowest key advances by one every 40 reads, and reads cluster just above it.
			return at/40 + uint64(math.Abs(r.NormFloat64())*6_000)
		}},
	}
}

const cacheCapacity = 15_000 // in entries

// hitRatio simulates a cache on a table that is limited to capacity entries, and returns the hit
// ratio over the second half of the reads.
func hitRatio(next func() uint64, capacity uint64, reads int) float64 {
	mem := NewMemory(0)
	mem.CountUses(true, 0)
	t := New(Options{Memory: mem})
	defer t.Close()
	var e Entry
	var window Window
	key := make([]byte, 8)
	hits := 0
	entries := uint64(0)
	for i := range reads {
		binary.LittleEndian.PutUint64(key, next())
		h := t.Hash(key)
		s := t.Stripe(h)
		s.Lock()
		found := s.Find(h, key, &e)
		if !found {
			s.Put(h, key, key, Meta{Version: uint64(i + 1)})
			entries++
		}
		s.Unlock()
		if found && i > reads/2 {
			hits++
		}
		maintain(t)
		if entries > capacity {
			// Advance to the next fraction of the hash space that holds about 256 entries.
			window = window.Next(256 / float64(capacity))
			entries -= evictOldest(t, window)
		}
	}
	return float64(hits) / float64(reads/2)
}

// evictOldest deletes the oldest eighth of the entries in a window and returns how many it deleted.
func evictOldest(t *Table, w Window) uint64 {
	var all []Candidate
	t.Sample(w, false, func(c *Candidate) {
		all = append(all, Candidate{Key: bytes.Clone(c.Key), Age: c.Age, Version: c.Version})
	})
	slices.SortFunc(all, func(a, b Candidate) int {
		return cmp.Or(b.Age-a.Age, cmp.Compare(a.Version, b.Version))
	})
	for _, c := range all[:len(all)/8] {
		withKey(t, string(c.Key), func(s *Stripe, h uint64, key []byte) { s.Delete(h, key) })
	}
	return uint64(len(all) / 8)
}

// lruRatio is like hitRatio for an exact LRU cache.
func lruRatio(next func() uint64, capacity, reads int) float64 {
	order := list.New()
	elements := map[uint64]*list.Element{}
	hits := 0
	for i := range reads {
		key := next()
		if elem := elements[key]; elem != nil {
			order.MoveToFront(elem)
			if i > reads/2 {
				hits++
			}
			continue
		}
		elements[key] = order.PushFront(key)
		if order.Len() > capacity {
			delete(elements, order.Remove(order.Back()).(uint64))
		}
	}
	return float64(hits) / float64(reads/2)
}

// Eviction by sampled age must achieve a hit ratio that is at most slightly lower than exact LRU.
func TestEviction_KeepsTheKeysInUse(t *testing.T) {
	t.Parallel()
	reads := suite.Size(100_000, 300_000)
	sampled := traces()
	for i, exact := range traces() {
		got := hitRatio(sampled[i].next, cacheCapacity, reads)
		lru := lruRatio(exact.next, cacheCapacity, reads)
		t.Logf("%s: hit ratio %.3f, exact LRU %.3f", exact.name, got, lru)
		if got < lru-0.02 {
			t.Errorf("%s: hit ratio = %.3f, want at most 0.02 below the %.3f of exact LRU", exact.name, got, lru)
		}
	}
}
