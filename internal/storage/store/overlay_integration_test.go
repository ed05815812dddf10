//go:build integration || long

package store

import (
	"bytes"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file continues overlay_test.go with tests that are too slow to run by default.

// readBlob reads a whole blob, choosing at random among Load, Parts and Read.
func readBlob(rng *rand.Rand, e Entry) (value []byte) {
	b := e.Blob()
	switch middle := rng.IntN(b.Len() + 1); rng.IntN(8) {
	case 0:
		e.Load()
		return e.Value
	case 1, 2:
		for _, part := range b.Parts(0, b.Len()) {
			value = append(value, part...)
		}
		return value
	default:
		return append(bytes.Clone(b.Read(0, middle)), b.Read(middle, b.Len())...)
	}
}

// This test applies the same random changes to an overlay and to a full copy in a separate table,
// while also modifying the original. The overlay and the full copy must always be equal.
func TestOverlay_BehavesLikeAFullCopy(t *testing.T) { withAndWithoutCompression(t, compareOverlays) }

func compareOverlays(t *testing.T, mem *Memory) {
	rng := rand.New(rand.NewPCG(1, 2))
	key := []byte("k")
	newTable := func() *Table { return New(Options{Memory: mem, Stripes: 1}) }
	change := func(seed uint64, tables ...*Table) {
		for _, table := range tables {
			withKey(table, "k", func(s *Stripe, h uint64, key []byte) { changeBlob(rand.New(rand.NewPCG(seed, 0)), s, h, key) })
		}
	}
	find := func(table *Table) (e Entry) {
		table.Stripe(0).Find(table.Hash(key), key, &e)
		return e
	}
	original := newTable()
	type pair struct{ shared, whole *Table }
	var copies [3]pair
	for i := range copies {
		copies[i] = pair{newTable(), newTable()}
	}
	for round := range suite.Size(300, 20_000) {
		c := &copies[rng.IntN(len(copies))]
		switch e := find(original); rng.IntN(6) {
		case 0:
			c.shared.Close()
			c.whole.Close()
			*c = pair{newTable(), newTable()}
			// If the original exists, start the new pair from its current value: one table gets an
			// overlay and the other a full copy.
			if e.Key != nil {
				c.shared.PutShared(original.Stripe(0), &e, Meta{})
				c.whole.Stripe(0).PutCopy(c.whole.Hash(key), key, &e, Meta{})
			}
		case 1:
			// Change the original and roll the change back. Neither step may affect the overlays.
			var u Undo
			u.Save(original.Stripe(0), original.Hash(key), key)
			change(rng.Uint64(), original)
			u.Restore()
		case 2, 3:
			change(rng.Uint64(), original)
		default:
			change(rng.Uint64(), c.shared, c.whole)
		}
		got, want := find(c.shared), find(c.whole)
		if got.Version != want.Version || got.ExpireAt != want.ExpireAt ||
			!bytes.Equal(readBlob(rng, got), want.plain()) {
			t.Fatalf("round %d: the overlay (%d bytes) differs from the full copy (%d bytes)",
				round, got.Bytes(), want.Bytes())
		}
	}
	original.Close()
	for _, c := range copies {
		c.shared.Close()
		c.whole.Close()
	}
	if mem.Used() != 0 || mem.Data() != 0 {
		t.Errorf("after Close: Used() = %d, Data() = %d, want 0 and 0", mem.Used(), mem.Data())
	}
}

// This test reads several views while another goroutine edits, replaces and deletes the blobs, and
// rolls some of its changes back. Each view must return the blobs as they were when it was opened.
func TestOverlay_ViewsAreIsolatedFromConcurrentEdits(t *testing.T) {
	withAndWithoutCompression(t, func(t *testing.T, mem *Memory) {
		table := New(Options{Memory: mem, Stripes: 1, source: heapSource{}})
		s := table.Stripe(0)
		keys := [][]byte{[]byte("a"), []byte("b"), []byte("c")}
		rng := rand.New(rand.NewPCG(1, 2))
		var readers sync.WaitGroup
		for round := range suite.Size(60, 3000) {
			view := table.NewView()
			want := map[string]blobState{}
			s.Lock()
			for _, key := range keys {
				if state := blobStateOf(s, table.Hash(key), key); state.found {
					want[string(key)] = state
				}
			}
			s.Unlock()
			start := make(chan struct{})
			readers.Go(func() {
				defer view.Close()
				<-start
				checkBlobs(t, rand.New(rand.NewPCG(uint64(round), 0)), view, want)
			})
			const changes = 8
			startAfter := rng.IntN(changes)
			for i := range changes {
				key := keys[rng.IntN(len(keys))]
				var u Undo
				s.Lock()
				if rng.IntN(4) == 0 {
					u.Save(s, table.Hash(key), key)
				}
				changeBlob(rng, s, table.Hash(key), key)
				u.Restore()
				s.Unlock()
				if i == startAfter {
					close(start)
				}
			}
			if round%3 == 2 {
				readers.Wait()
			}
		}
		readers.Wait()
		table.Close()
		if mem.Used() != 0 || mem.Data() != 0 {
			t.Errorf("after Close: Used() = %d, Data() = %d, want 0 and 0", mem.Used(), mem.Data())
		}
	})
}

// checkBlobs reads a view to its end, and compares its values with want.
func checkBlobs(t *testing.T, rng *rand.Rand, view *TableView, want map[string]blobState) {
	for batch := view.Next(nil); len(batch) > 0; batch = view.Next(batch) {
		for _, e := range batch {
			if got := readBlob(rng, e); string(got) != string(want[string(e.Key)].value) {
				t.Errorf("the view's value of %q (%d bytes) differs from the value when it was opened", e.Key, len(got))
			}
			delete(want, string(e.Key))
		}
	}
	if len(want) > 0 {
		t.Errorf("the view lacks %d keys", len(want))
	}
}
