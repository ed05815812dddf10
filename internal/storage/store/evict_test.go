package store

import (
	"strconv"
	"testing"
)

// These tests cover the approximate LRU support in evict.go. Each entry records the generation (a
// tick of a logical clock) in which it was last used, and its age is the number of generations
// since then. An evictor samples a window of the hash space and deletes the oldest entries in it.

// maintain calls Maintain if it is due.
func maintain(t *Table) {
	select {
	case <-t.mem.Due():
		t.mem.Maintain([]*Table{t})
	default:
	}
}

func withKey(t *Table, key string, fn func(s *Stripe, h uint64, key []byte)) {
	h := t.Hash([]byte(key))
	s := t.Stripe(h)
	s.Lock()
	defer s.Unlock()
	fn(s, h, []byte(key))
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
