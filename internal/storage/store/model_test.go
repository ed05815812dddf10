package store

import (
	"bytes"
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// modelEntry is the expected value and metadata of a key.
type modelEntry struct {
	value string
	Meta
}

// tableModel applies the same operations to a table and to a plain map, and compares the results.
// Most of its methods are actions that the property test at the end of this file runs in random
// order.
type tableModel struct {
	t     *Table
	mem   *Memory
	want  map[string]modelEntry
	views []*viewModel
	scan  *scanModel
	clock int64
	time  int64  // the log time last passed to SetTime
	swap  uint64 // version of the last swap, which is the minimum for later writes
}

func (m *tableModel) expired(e Meta) bool { return e.ExpireAt != 0 && e.ExpireAt <= m.time }

// viewModel is an open view, together with the entries that it has yet to return.
type viewModel struct {
	view *TableView
	want map[string]modelEntry
}

// scanModel is a scan in progress. By the time it finishes, it must have seen every key that
// existed throughout.
type scanModel struct {
	cursor uint64
	stable map[string]bool
	seen   map[string]int
}

func (m *tableModel) key(t *rapid.T) []byte {
	n := rapid.IntRange(0, 300).Draw(t, "key")
	switch {
	case n == 0:
		return []byte{}
	case n == 1:
		return bytes.Repeat([]byte("long"), 100)
	}
	// Spread the ordinary keys over three databases.
	return fmt.Appendf(database.AppendKey(nil, n%3, nil), "k\x00%d", n)
}

// value returns a random value. The lengths cover the header's width boundaries and each way of
// allocating a block.
func (m *tableModel) value(t *rapid.T) []byte {
	n := rapid.SampledFrom([]int{0, 1, 8, 30, 64, 200, 255, 256, 257, 1000, 5000, 33 << 10, 70 << 10, 600 << 10}).Draw(t, "len")
	// Shorten most of the large values.
	if n > 1000 && rapid.IntRange(0, 3).Draw(t, "seldom") != 0 {
		n %= 1000
	}
	return bytes.Repeat([]byte{byte(rapid.IntRange(0, 255).Draw(t, "byte"))}, n)
}

func (m *tableModel) version(t *rapid.T) uint64 {
	return max(m.swap, rapid.Uint64().Draw(t, "version"))
}

func (m *tableModel) meta(t *rapid.T) Meta {
	r := Meta{Version: m.version(t), Kind: rapid.Uint8Max(kindMask).Draw(t, "kind")}
	if rapid.Bool().Draw(t, "expires") {
		r.ExpireAt = m.clock + int64(rapid.IntRange(-5, 20).Draw(t, "ttl"))
	}
	return r
}

func (m *tableModel) locked(key []byte, fn func(s *Stripe, h uint64)) {
	h := m.t.Hash(key)
	s := m.t.Stripe(h)
	s.Lock()
	defer s.Unlock()
	fn(s, h)
}

func (m *tableModel) put(t *rapid.T) {
	for range rapid.IntRange(1, 20).Draw(t, "times") {
		key := m.key(t)
		value := m.value(t)
		meta := m.meta(t)
		m.locked(key, func(s *Stripe, h uint64) {
			_, had := m.want[string(key)]
			if created := s.Put(h, key, value, meta); created == had {
				t.Fatalf("Put(%q) = %v, want %v", key, created, !had)
			}
		})
		m.want[string(key)] = modelEntry{string(value), meta}
	}
}

func (m *tableModel) append(t *rapid.T) {
	key := m.key(t)
	tail := m.value(t)
	meta := m.meta(t)
	e := modelEntry{m.want[string(key)].value + string(tail), meta}
	if len(e.value) > 4<<20 {
		return
	}
	m.locked(key, func(s *Stripe, h uint64) {
		if n := s.Append(h, key, tail, meta); n != len(e.value) {
			t.Fatalf("Append(%q) = %d, want %d", key, n, len(e.value))
		}
	})
	m.want[string(key)] = e
}

func (m *tableModel) writeAt(t *rapid.T) {
	key := m.key(t)
	part := m.value(t)
	meta := m.meta(t)
	at := rapid.IntRange(0, 2000).Draw(t, "at")
	value := []byte(m.want[string(key)].value)
	if missing := at + len(part) - len(value); missing > 0 {
		value = append(value, make([]byte, missing)...)
	}
	copy(value[at:], part)
	m.locked(key, func(s *Stripe, h uint64) {
		if n := s.WriteAt(h, key, at, part, meta); n != len(value) {
			t.Fatalf("WriteAt(%q, %d) = %d, want %d", key, at, n, len(value))
		}
	})
	m.want[string(key)] = modelEntry{string(value), meta}
}

func (m *tableModel) setMeta(t *rapid.T) {
	key := m.key(t)
	meta := m.meta(t)
	e, had := m.want[string(key)]
	m.locked(key, func(s *Stripe, h uint64) {
		if ok := s.SetMeta(h, key, meta); ok != had {
			t.Fatalf("SetMeta(%q) = %v, want %v", key, ok, had)
		}
	})
	if had {
		m.want[string(key)] = modelEntry{e.value, meta}
	}
}

// removeKey removes a key from the model, and from the expectations of any running scan.
func (m *tableModel) removeKey(key string) {
	delete(m.want, key)
	if m.scan != nil {
		delete(m.scan.stable, key)
		delete(m.scan.seen, key)
	}
}

func (m *tableModel) delete(t *rapid.T) {
	for range rapid.IntRange(1, 40).Draw(t, "times") {
		key := m.key(t)
		_, had := m.want[string(key)]
		m.locked(key, func(s *Stripe, h uint64) {
			if ok := s.Delete(h, key); ok != had {
				t.Fatalf("Delete(%q) = %v, want %v", key, ok, had)
			}
		})
		m.removeKey(string(key))
	}
}

func (m *tableModel) clear(t *rapid.T) {
	if rapid.IntRange(0, 4).Draw(t, "seldom") != 0 {
		return
	}
	m.t.Clear()
	for key := range m.want {
		m.removeKey(key)
	}
}

func (m *tableModel) clearDatabase(t *rapid.T) {
	db := rapid.IntRange(0, 3).Draw(t, "database")
	m.t.LockAll()
	m.t.ClearDatabaseLocked(db)
	m.t.UnlockAll()
	for key := range m.want {
		if keyDB, _ := database.Split([]byte(key)); keyDB == db {
			m.removeKey(key)
			m.locked([]byte(key), func(s *Stripe, h uint64) {
				if s.shard.blockOf(h, []byte(key)).p != nil {
					t.Fatalf("key %q still exists after its database was flushed", key)
				}
			})
		}
	}
}

// purge frees the flushed entries in a few segments, so that other actions run against partially
// purged tables.
func (m *tableModel) purge(t *rapid.T) {
	cell := rapid.Uint64Range(0, cells-1).Draw(t, "cell")
	for range rapid.IntRange(1, 4).Draw(t, "segments") {
		s := m.t.Stripe(cell << hashRest)
		s.Lock()
		s.purgeAt(&cell)
		s.Unlock()
		cell %= cells
	}
}

// sample checks that Sample offers exactly the model's keys as eviction candidates.
func (m *tableModel) sample(t *rapid.T) {
	seen := 0
	m.t.Sample(Window{}.Next(1), false, func(c *Candidate) {
		if _, ok := m.want[string(c.Key)]; !ok {
			t.Fatalf("Sample offered %q, which is not in the model", c.Key)
		}
		seen++
	})
	if seen != len(m.want) {
		t.Fatalf("Sample offered %d keys, want %d", seen, len(m.want))
	}
}

// swapDatabases exchanges two databases, which raises the versions of their entries.
func (m *tableModel) swapDatabases(t *rapid.T) {
	a := rapid.IntRange(0, 3).Draw(t, "a")
	b := rapid.IntRange(0, 3).Draw(t, "b")
	if m.scan != nil || a == b {
		return // a swap would make a running scan see the other database's entries
	}
	m.swap = m.version(t)
	m.t.LockAll()
	m.t.SwapLocked(a, b, m.swap)
	m.t.UnlockAll()
	swapped := map[string]modelEntry{}
	for key, e := range m.want {
		if db, plain := database.Split([]byte(key)); db == a || db == b {
			// a+b-db is the other of the two databases.
			key = string(database.AppendKey(nil, a+b-db, plain))
			e.Version = max(e.Version, m.swap)
		}
		swapped[key] = e
	}
	m.want = swapped
}

// stepBack moves log time backward. Keys that had already expired must not reappear.
func (m *tableModel) stepBack(t *rapid.T) {
	back := int64(rapid.IntRange(1, 30).Draw(t, "back"))
	for key, e := range m.want {
		if m.expired(e.Meta) {
			m.removeKey(key)
		}
	}
	m.time -= back
	m.clock = m.time
	m.t.SetTime(m.time)
}

// sweep advances log time and sweeps the whole table. Exactly the expired keys must be removed.
func (m *tableModel) sweep(t *rapid.T) {
	m.clock += int64(rapid.IntRange(0, 5).Draw(t, "later"))
	m.time = m.clock
	m.t.SetTime(m.time)
	wall := m.clock + int64(rapid.IntRange(-2, 3).Draw(t, "ahead"))
	removed := 0
	due := false
	for wrapped := 0; wrapped < 2; { // the first pass may start in the middle
		r := m.t.Sweep(wall, rapid.IntRange(1, 300).Draw(t, "budget"))
		removed += r.Removed
		due = due || r.Due
		if r.Wrapped {
			wrapped++
		}
	}
	wantDue := false
	for key, e := range m.want {
		switch {
		case e.ExpireAt == 0:
		case e.ExpireAt < m.clock:
			m.removeKey(key)
			removed--
		// The key has expired by the wall clock but not yet by log time, so Sweep must keep it and
		// report Due.
		case e.ExpireAt < wall:
			wantDue = true
		}
	}
	if removed != 0 || due != wantDue {
		t.Fatalf("Sweep removed %d more entries than had expired, want 0; Due = %v, want %v", removed, due, wantDue)
	}
}

// continueScan reads the next page of the running scan, starting a new scan if necessary.
func (m *tableModel) continueScan(t *rapid.T) {
	if m.scan == nil {
		m.scan = &scanModel{stable: map[string]bool{}, seen: map[string]int{}}
		for key, e := range m.want {
			m.scan.stable[key] = !m.expired(e.Meta)
		}
	}
	c := m.scan
	c.cursor = m.t.Scan(c.cursor, rapid.IntRange(1, 60).Draw(t, "n"), func(e *Entry) {
		m.checkEntry(t, e, m.want)
		if c.seen[string(e.Key)]++; c.seen[string(e.Key)] > 1 {
			t.Fatalf("Scan visited %q twice", e.Key)
		}
	})
	if c.cursor >= 1<<48 {
		t.Fatalf("Scan returned cursor %#x, want less than 2^48", c.cursor)
	}
	if c.cursor == 0 {
		for key, stayed := range c.stable {
			if stayed && c.seen[key] == 0 && !m.expired(m.want[key].Meta) {
				t.Fatalf("Scan missed %q, which existed throughout the scan", key)
			}
		}
		m.scan = nil
	}
}

func (m *tableModel) view(t *rapid.T) {
	if len(m.views) == 4 {
		return
	}
	i := &viewModel{view: m.t.NewView(), want: map[string]modelEntry{}}
	for key, e := range m.want {
		i.want[key] = e
	}
	if i.view.Len() != len(i.want) {
		t.Fatalf("view Len() = %d, want %d", i.view.Len(), len(i.want))
	}
	m.views = append(m.views, i)
}

func (m *tableModel) viewNext(t *rapid.T) {
	if len(m.views) == 0 {
		return
	}
	n := rapid.IntRange(0, len(m.views)-1).Draw(t, "view")
	i := m.views[n]
	var buf []Entry
	for range rapid.IntRange(1, 5).Draw(t, "calls") {
		buf = i.view.Next(buf)
		for k := range buf {
			m.checkEntry(t, &buf[k], i.want)
			delete(i.want, string(buf[k].Key)) // so that returning the key again fails
		}
		if len(buf) == 0 {
			if len(i.want) != 0 {
				for k, e := range i.want {
					t.Fatalf("view ended without returning %q (%d bytes); %d entries are missing",
						k, len(e.value), len(i.want))
				}
			}
			i.view.Close()
			m.views = append(m.views[:n], m.views[n+1:]...)
			return
		}
	}
}

func (m *tableModel) viewClose(t *rapid.T) {
	if len(m.views) > 0 && rapid.IntRange(0, 3).Draw(t, "seldom") == 0 {
		m.views[0].view.Close()
		m.views = m.views[1:]
	}
}

func (m *tableModel) checkEntry(t *rapid.T, e *Entry, in map[string]modelEntry) {
	want, ok := in[string(e.Key)]
	e.Load()
	got := modelEntry{string(e.Value), Meta{Version: e.Version, ExpireAt: e.ExpireAt, Kind: e.Kind}}
	if !ok || got != want {
		t.Fatalf("key %q (in model: %v): got %d bytes with %+v, want %d bytes with %+v",
			e.Key, ok, len(got.value), got.Meta, len(want.value), want.Meta)
	}
}

func (m *tableModel) checkAll(t *rapid.T) {
	if err := m.t.check(); err != nil {
		t.Fatal(err)
	}
	var e Entry
	var count [database.Count]Count
	for key, want := range m.want {
		m.locked([]byte(key), func(s *Stripe, h uint64) {
			if s.Find(h, []byte(key), &e) == m.expired(want.Meta) {
				t.Fatalf("Find(%q) = %v at time %d, want the opposite for a key with expiry time %d",
					key, m.expired(want.Meta), m.time, want.ExpireAt)
			}
			m.checkEntry(t, &e, m.want)
		})
		db, _ := database.Split([]byte(key))
		count[db].Entries++
		count[db].Expiring += hasExpiry(want.ExpireAt)
	}
	m.locked([]byte("absent"), func(s *Stripe, h uint64) {
		if s.Find(h, []byte("absent"), &e) {
			t.Fatal("Find found a key that was never stored")
		}
	})
	if got := m.t.Databases(); got != count || m.t.Len() != len(m.want) {
		t.Fatalf("Databases() = %v and Len() = %d, want %v and %d", got, m.t.Len(), count, len(m.want))
	}
}

// This property test runs random sequences of writes, flushes, swaps, sweeps, scans and views
// against tables of various shapes. After every action, it checks the table's invariants and
// compares its contents with a map.
func TestTable_BehavesLikeAMapWithViewsScansAndExpiry(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		o := Options{
			Stripes: rapid.SampledFrom([]int{1, 2, 4}).Draw(t, "stripes"), Memory: memoryWith(rapid.Bool().Draw(t, "compression")),
			SizeHint: rapid.SampledFrom([]int{0, 0, 1000}).Draw(t, "hint"),
			// Sometimes start the view numbers just below their maximum.
			lastView: rapid.SampledFrom([]uint32{0, maxView - 2}).Draw(t, "views"),
			shape:    rapid.SampledFrom([]shape{tiny(), {ranges: 1, stash: 1, walk: 1}, {ranges: 7, stash: 2, walk: 5}}).Draw(t, "shape"),
		}
		m := &tableModel{t: New(o), mem: o.Memory, want: map[string]modelEntry{}, clock: 1000, time: 1000}
		m.t.SetTime(m.time)
		// An action that is listed under two names is chosen twice as often. The action with the
		// empty name runs after every other action.
		t.Repeat(map[string]func(*rapid.T){
			"put": m.put, "put again": m.put, "append": m.append, "write at": m.writeAt, "set meta": m.setMeta, "delete": m.delete, "clear": m.clear, "clear database": m.clearDatabase, "swap": m.swapDatabases,
			"sweep": m.sweep, "step back": m.stepBack, "scan": m.continueScan, "view": m.view,
			"view next": m.viewNext, "view on": m.viewNext,
			"view close": m.viewClose, "purge": m.purge, "sample": m.sample, "": m.checkAll,
		})
		for _, i := range m.views {
			i.view.Close()
		}
		m.t.Close()
		if used := m.mem.Used(); used != 0 || m.mem.Data() != 0 || m.mem.AwaitsPurge() {
			t.Fatalf("after Close: Used() = %d, Data() = %d, AwaitsPurge() = %t; want 0, 0, false",
				used, m.mem.Data(), m.mem.AwaitsPurge())
		}
	})
}
