package store

import (
	"encoding/binary"
	"fmt"
	"sync"
	"testing"
)

// These tests cover concurrent access to large collections, which are B+trees with
// reference-counted nodes. A snapshot or a copy shares the original's nodes, and a writer must copy
// a shared node before it modifies the node.
//
// smallNodes lowers the node size limits, so that the trees are deep. openLocked(table, "z", fn)
// calls fn with the sorted set at key "z", under its lock. Sweep(0, n) does about n units of
// background work, such as freeing unused nodes. mustCheck and checkTree verify the internal
// invariants of a table and a tree.

// This test overwrites all fields of two large hashes in order, in several passes called turns,
// while other goroutines read views (point-in-time images of the table) taken in the middle of a
// turn. Each view must show the new values up to that field and the old values after it. The table
// allocates from the Go heap so that the race detector can monitor its memory.
func TestViews_OfLargeHashesAreReadWhileWritersRun(t *testing.T) {
	smallNodes(t)
	maxLeafSize = 256
	maxChildren = 16
	const fields, turns = 1000, 15
	tab := New(Options{source: heapSource{}})
	defer tab.Close()
	w := turnWriter{table: tab}
	var reading sync.WaitGroup
	for turn := uint64(1); turn <= turns; turn++ {
		for f := range fields {
			w.set("a", f, turn)
			w.set("b", f, turn)
			// Open one view per turn, just after field 300. The first turn is skipped because the
			// later fields do not exist yet.
			if turn > 1 && f%701 == 300 {
				img := tab.NewView()
				reading.Go(func() { checkTurns(t, img, fields, f, turn) })
			}
		}
		tab.Sweep(0, 500)
	}
	reading.Wait()
	mustCheck(t, tab)
}

// turnWriter writes hash fields whose values record the pass (turn) in which they were written.
type turnWriter struct {
	table *Table
	c     Collection
}

func (w *turnWriter) set(key string, field int, turn uint64) {
	h := w.table.Hash([]byte(key))
	s := w.table.Stripe(h)
	s.Lock()
	defer s.Unlock()
	w.c.Open(s, h, []byte(key), KindHash, true)
	value := binary.LittleEndian.AppendUint64(nil, turn)
	// Pad the value so that its size changes with every turn.
	w.c.Set(fmt.Appendf(nil, "%d", field), append(value, make([]byte, int(turn)%9)...))
	w.c.Close(Meta{Version: turn})
}

// checkTurns loads a view into a new table. It checks that the fields up to and including last were
// written in the given turn, and the remaining fields in the previous turn.
func checkTurns(t *testing.T, view *TableView, fields, last int, turn uint64) {
	defer view.Close()
	loaded := New(Options{source: heapSource{}})
	defer loaded.Close()
	for got := view.Next(nil); len(got) > 0; got = view.Next(got) {
		for i := range got {
			if err := loaded.Load(&got[i]); err != nil {
				t.Error(err)
			}
		}
	}
	for _, key := range []string{"a", "b"} {
		h := loaded.Hash([]byte(key))
		s := loaded.Stripe(h)
		s.Lock()
		var c Collection
		c.Open(s, h, []byte(key), KindHash, true)
		if c.Len() != fields {
			t.Errorf("hash %q has %d fields, want %d", key, c.Len(), fields)
		}
		for _, e := range c.From(0) {
			var field int
			fmt.Sscan(string(e.Key), &field)
			want := turn
			if field > last {
				want--
			}
			if got := binary.LittleEndian.Uint64(e.Value); got != want {
				t.Errorf("field %d was written in turn %d, want %d", field, got, want)
			}
		}
		s.Unlock()
	}
}

// This test modifies a sorted set while other goroutines modify copies of it in other tables. The
// copies share nodes with the original, but must not see its changes.
func TestCopies_InOtherTablesChangeIndependently(t *testing.T) {
	smallNodes(t)
	tab := New(Options{source: heapSource{}})
	defer tab.Close()
	const members = 300
	change := func(t *Table, score float64) {
		for i := range members {
			openLocked(t, "z", func(c *Collection) {
				c.SetScore(fmt.Appendf(nil, "member%d", i), score)
				// Also exercise deletion and insertion. Only the last "gone" member survives the
				// loop, which leaves members+1 elements.
				c.Delete(fmt.Appendf(nil, "gone%d", i))
				c.SetScore(fmt.Appendf(nil, "gone%d", i+1), score)
			})
		}
	}
	change(tab, 0)
	var copies sync.WaitGroup
	for round := range 40 {
		// Each copy sets all scores to -round, while the original sets them to +round.
		other := New(Options{Stripes: 1, source: heapSource{}})
		copyLocked(other, tab, "z")
		copies.Go(func() {
			defer other.Close()
			change(other, float64(-round))
			openLocked(other, "z", func(c *Collection) {
				if c.Len() != members+1 || c.At(0).Score != float64(-round) || c.At(c.Len()-1).Score != float64(-round) {
					t.Errorf("copy has %d members with scores from %v to %v, want %d members with score %d",
						c.Len(), c.At(0).Score, c.At(c.Len()-1).Score, members+1, -round)
				}
				checkTree(t, &c.main)
			})
		})
		change(tab, float64(round))
		// Occasionally clear and rebuild the original while copies may still be using its nodes.
		if round%10 == 9 {
			tab.Clear()
			change(tab, 0)
		}
		tab.Sweep(0, 100)
	}
	copies.Wait()
}

// copyLocked copies one key between tables, locking both stripes for the duration.
func copyLocked(to, from *Table, name string) {
	h := from.Hash([]byte(name))
	s := from.Stripe(h)
	s.Lock()
	defer s.Unlock()
	var e Entry
	s.Find(h, []byte(name), &e)
	h = to.Hash([]byte(name))
	dst := to.Stripe(h)
	dst.Lock()
	defer dst.Unlock()
	dst.PutCopy(h, []byte(name), &e, Meta{Version: 1})
}
