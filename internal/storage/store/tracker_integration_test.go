//go:build integration || long

package store

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file continues tracker_test.go with tests that are too slow to run by default.
//
// The first test uses collectionModel, whose step method applies a random change both to a table
// and to m.want, a map of the expected contents. Its hashes are named h0 and h1, and its sorted
// sets z0 and z1.

// This test runs the random collection model while maintaining a second map that is updated only
// for the keys that Cut returns. Read must agree with that map, even after further writes if the
// cut pins. Some of the writes are rolled back with an Undo.
func TestTracker_RecordsEveryChangeAndReadsAsOfTheCut(t *testing.T) {
	smallNodes(t)
	// "h" and "h1" overlap, and "z" matches only sorted sets, which the Kind filter must exclude.
	options := TrackOptions{Prefixes: []string{"h", "h1", "z"}, Kind: KindHash, Wanted: wantAll}
	for seed := range suite.Size[uint64](4, 40) {
		m := newCollectionModel(t, seed)
		tracker := m.table.Track(options)
		atCut := map[string]*sliceModel{}
		var u Undo
		for range 150 {
			pins := m.rng.IntN(4) > 0
			for _, name := range Cut(pins, tracker) {
				if name[0] != 'h' {
					t.Fatalf("seed %d: Cut returned %s, want only hashes", seed, name)
				}
				delete(atCut, name)
				if p := m.want[name]; p != nil {
					atCut[name] = p.clone()
				}
			}
			for _, name := range []string{"h0", "h1"} {
				m.compareRead(tracker, name, atCut[name])
			}
			for range m.rng.IntN(30) {
				m.step()
				if m.rng.IntN(4) == 0 {
					m.changeAndUndo(&u, "h0")
				}
			}
			switch {
			case tracker.Broken(): // the model called Clear
				tracker.Stop()
				tracker = m.table.Track(options)
				clear(atCut)
				for name, p := range m.want {
					atCut[name] = p.clone()
				}
			case pins:
				m.compareRead(tracker, "h0", atCut["h0"])
				m.compareRead(tracker, "h1", atCut["h1"])
			}
		}
		tracker.Stop()
		m.end() // detects pins that were not released
	}
}

// changeAndUndo modifies, replaces or deletes a collection, and then rolls the change back.
func (m *collectionModel) changeAndUndo(u *Undo, name string) {
	exists := m.want[name] != nil
	p := newSliceModel(kindOfName(name))
	if exists {
		p = m.want[name].clone()
	}
	m.locked(name, func(s *Stripe, h uint64) {
		if !u.Save(s, h, []byte(name)) {
			return
		}
		switch m.rng.IntN(4) {
		case 0:
			s.Delete(h, []byte(name))
		case 1:
			s.Put(h, []byte(name), []byte("a string"), Meta{})
		default:
			m.c.Open(s, h, []byte(name), p.kind, exists)
			for range 1 + m.rng.IntN(20) {
				m.changeOnce(&m.c, p)
			}
			m.c.Close(Meta{Version: m.op})
		}
		u.Restore()
	})
}

func (m *collectionModel) compareRead(tracker *Tracker, name string, want *sliceModel) {
	m.Helper()
	pinned := tracker.Read([]byte(name))
	if (pinned == nil) != (want == nil) {
		m.Fatalf("Read(%s) found = %t, want %t", name, pinned != nil, want != nil)
	}
	if pinned == nil {
		return
	}
	defer pinned.Release()
	var c Collection
	c.View(&pinned.Entry)
	if got := allElements(&c); !equalElements(sorted(want.kind, got), sorted(want.kind, want.elements)) {
		m.Fatalf("Read(%s) returned %d elements that differ from the %d elements at the cut",
			name, len(got), len(want.elements))
	}
}
