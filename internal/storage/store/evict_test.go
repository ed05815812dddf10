package store

import (
	"bytes"
	"cmp"
	"container/list"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests cover the approximate LRU support in evict.go. Each entry records the generation (a
// tick of a logical clock) in which it was last used, and its age is the number of generations
// since then. An evictor samples a window of the hash space and deletes the oldest entries in it.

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

// maintain calls Maintain if it is due.
func maintain(t *Table) {
	select {
	case <-t.mem.Due():
		t.mem.Maintain([]*Table{t})
	default:
	}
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

func withKey(t *Table, key string, fn func(s *Stripe, h uint64, key []byte)) {
	h := t.Hash([]byte(key))
	s := t.Stripe(h)
	s.Lock()
	defer s.Unlock()
	fn(s, h, []byte(key))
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

func TestSample_ConsecutiveWindowsVisitEachEntryOnce(t *testing.T) {
	tab := New(Options{})
	defer tab.Close()
	const entries = 20_000
	for i := range entries {
		withKey(tab, strconv.Itoa(i), func(s *Stripe, h uint64, key []byte) { s.Put(h, key, nil, Meta{}) })
	}
	seen := map[string]int{}
	w := Window{}.Next(0.3) // offset the windows so that one wraps around
	for range 1024 {
		w = w.Next(1.0 / 1024)
		tab.Sample(w, false, func(c *Candidate) { seen[string(c.Key)]++ })
	}
	for i := range entries {
		if n := seen[strconv.Itoa(i)]; n != 1 {
			t.Fatalf("key %d was sampled %d times, want 1", i, n)
		}
	}
}

// Generation numbers wrap around, but an unused entry must never appear to get younger. Its age
// must rise to MaxAge and stay there.
func TestAge_NeverDecreasesWithoutAUse(t *testing.T) {
	mem := NewMemory(0)
	mem.CountUses(true, 0)
	tab := New(Options{Memory: mem})
	defer tab.Close()
	put := func(s *Stripe, h uint64, key []byte) { s.Put(h, key, []byte("v"), Meta{}) }
	withKey(tab, "idle", put)
	idle := 0
	for round := range 20 { // more than 100 generations
		for i := range 800 {
			withKey(tab, strconv.Itoa(i), put)
			maintain(tab)
		}
		tab.Sample(Window{}.Next(1), false, func(c *Candidate) {
			switch key := string(c.Key); {
			case key == "idle" && c.Age < idle, key == "799" && c.Age > 1:
				t.Fatalf("round %d: key %s has age %d; want at least %d for the idle key and at most 1 "+
					"for the newest key", round, key, c.Age, idle)
			case key == "idle":
				idle = c.Age
			}
		})
	}
	if idle != MaxAge {
		t.Errorf("age of an unused entry = %d, want %d", idle, MaxAge)
	}
}

// A few large values, such as cached web pages, must be able to end a generation. Otherwise,
// frequently read keys would be in the same generation as values that are never read.
func TestGeneration_EndsWhenLargeValuesHaveFilledAnEighthOfTheLimit(t *testing.T) {
	const limit, page = 8 << 20, 300 << 10 // four pages exceed an eighth of the limit, but two do not
	mem := NewMemory(limit)
	mem.CountUses(true, 0)
	table := New(Options{Memory: mem})
	defer table.Close()
	put := func(name string, size int) {
		withKey(table, name, func(s *Stripe, h uint64, key []byte) { s.Put(h, key, make([]byte, size), Meta{Version: 1}) })
	}
	for i := range 5000 {
		put(strconv.Itoa(i), 1)
	}
	mem.NextGeneration([]*Table{table})
	pages := 0
	// Each step stores the given number of pages, deleting each one immediately if shortLived is
	// set, and reports evicted bytes as evicted. ends is whether the generation must then end. The
	// steps are cumulative.
	for _, step := range []struct {
		what       string
		pages      int
		shortLived bool
		evicted    int64
		ends       bool
	}{
		{what: "two pages", pages: 2},
		{what: "two more pages", pages: 2, ends: true},
		{what: "many short-lived pages", pages: 20, shortLived: true},
		{what: "evicting four pages to store new ones", evicted: 4 * page, ends: true},
	} {
		before := mem.generation.Load()
		for range step.pages {
			pages++
			name := "page " + strconv.Itoa(pages)
			put(name, page)
			if step.shortLived {
				withKey(table, name, func(s *Stripe, h uint64, key []byte) { s.Delete(h, key) })
			}
		}
		mem.CountEvicted(step.evicted)
		late := mem.GenerationLate()
		mem.NextGeneration([]*Table{table})
		if advanced := mem.generation.Load() != before; late != step.ends || advanced != step.ends {
			t.Errorf("after %s: GenerationLate() = %v and generation ended = %v, want both %v",
				step.what, late, advanced, step.ends)
		}
	}
}
