package store

import (
	"fmt"
	"testing"
)

// These tests cover hash fields that have their own expiry times, as set by HEXPIRE. A small hash
// is packed into a single value and a large one is a B+tree, and both forms must support them.
//
// Expired fields stay in the table until a command removes them, so ExpiredFields searches for the
// hashes that need such a command. The table consists of segments (pages of hash buckets), which
// split and merge as the number of keys changes. Each segment records the earliest field expiry
// time in it, so that the search can skip the segment.

// The expiry times of hash fields must survive encoding with AppendTo and decoding with Load, and
// Set must clear them. Hash a is the original and b is the decoded copy. Both are opened as empty
// hashes and discarded, so neither is stored in the table.
func TestFieldExpiry_IsEncoded(t *testing.T) {
	table := New(Options{})
	defer table.Close()
	h := table.Hash([]byte("k"))
	s := table.Stripe(h)
	s.Lock()
	defer s.Unlock()
	for _, fields := range []int{1, 10, 1000} { // covers both packed and tree form
		var a, b Collection
		a.Open(s, h, []byte("k"), KindHash, false)
		for i := range fields {
			name := fmt.Appendf(nil, "field %d", i)
			a.Set(name, []byte("value"))
			if i%3 == 0 {
				a.SetExpiry(name, int64(1000+i))
			}
		}
		b.Open(s, h, []byte("k"), KindHash, false)
		if err := b.Load(a.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
		if !equalElements(sorted(KindHash, allElements(&a)), sorted(KindHash, allElements(&b))) {
			t.Errorf("%d fields: the decoded hash differs from the original", fields)
		}
		// Every third field i expires at 1000+i, so those with i ≤ 500 have expired.
		if got, want := b.Expired(1500), (min(fields, 501)+2)/3; got != want {
			t.Errorf("%d fields: Expired(1500) = %d, want %d", fields, got, want)
		}
		b.Set([]byte("field 0"), nil)
		if e, _ := b.Get([]byte("field 0")); e.ExpireAt != 0 {
			t.Errorf("ExpireAt = %d after Set replaced the value, want 0", e.ExpireAt)
		}
		a.Discard()
		b.Discard()
	}
}

func BenchmarkRemoveExpired(b *testing.B) {
	table := New(Options{})
	defer table.Close()
	h := table.Hash([]byte("k"))
	s := table.Stripe(h)
	s.Lock()
	defer s.Unlock()
	var c Collection
	c.Open(s, h, []byte("k"), KindHash, false)
	for i := range b.N {
		name := fmt.Appendf(nil, "field %d", i)
		c.Set(name, []byte("value"))
		c.SetExpiry(name, int64(1+i))
	}
	b.ResetTimer()
	c.RemoveExpired(int64(b.N), b.N, func([]byte) {})
	b.StopTimer()
	c.Close(Meta{})
}

// ExpiredFields must find two hashes among many unrelated keys. The number of calls that it needs
// shows whether it skips the segments without expired fields, including after they have been split
// or merged.
func TestExpiredFields_SkipsOtherKeysAcrossSplitsAndMerges(t *testing.T) {
	table, _ := newTable(t, Options{})
	// Swap databases 0 and 1 first, so that keys are stored differently from how callers name them.
	table.LockAll()
	table.SwapLocked(0, 1, 1)
	table.UnlockAll()
	// Create two hashes, each with one field that expires at time 100. The 2000-byte value is too
	// large to be packed. openLocked treats a key that starts with "h" as a hash.
	for name, size := range map[string]int{"h packed": 1, "h tree": 2000} {
		openLocked(table, name, func(c *Collection) {
			c.Set([]byte("field"), make([]byte, size))
			c.SetExpiry([]byte("field"), 100)
		})
	}
	search := func(now int64, wantHashes, maxCalls int) {
		t.Helper()
		hashes := 0
		calls := 1
		// Each call examines about 256 entries or segments, and returns true at the end of the
		// table.
		for !table.ExpiredFields(now, 256, func([]byte, int) { hashes++ }) {
			calls++
		}
		if hashes != wantHashes || calls > maxCalls {
			t.Errorf("at time %d: found %d hashes in %d calls, want %d hashes in at most %d calls",
				now, hashes, calls, wantHashes, maxCalls)
		}
	}
	const others = 20_000
	for i := range others {
		put(table, fmt.Sprint(i), nil, Meta{})
	}
	// The arguments are the time, the number of hashes to find and the maximum number of calls. At
	// time 99 nothing has expired, so one call skips every segment.
	search(99, 0, 1)
	// Both halves of a split segment inherit its earliest field expiry time, so the first search at
	// time 100 may have to visit every segment.
	search(100, 2, table.Stats().Segments+1)
	// That search corrected the expiry times, so the next one visits only the segments of the two
	// hashes.
	search(100, 2, 3)
	for i := range others {
		del(table, fmt.Sprint(i))
	}
	// The deletions merged the segments, which must not lose track of the expired fields.
	search(100, 2, 1)
}
