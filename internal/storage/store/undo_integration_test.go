//go:build integration || long

package store

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file continues undo_test.go with tests that are too slow to run by default.
//
// The first test uses collectionModel, which holds a table and its expected contents, m.want.
// m.step applies a random operation to both and occasionally compares them. m.changeOnce(c, p)
// applies one random change to both a collection c and its slice-based model p, and m.end makes a
// final comparison and checks for leaks.

// TestUndo_RestoresCollections interleaves the random collection model, including its open views,
// with changes that are made under an Undo and then either kept or rolled back. At the end, no
// nodes or memory may have leaked.
func TestUndo_RestoresCollections(t *testing.T) {
	smallNodes(t)
	for seed := range suite.Size[uint64](4, 30) {
		m := newCollectionModel(t, seed)
		var u Undo
		for range 2000 {
			m.step()
			name := modelNames[m.rng.IntN(len(modelNames))]
			p := newSliceModel(kindOfName(name))
			if m.want[name] != nil {
				p = m.want[name].clone()
			}
			m.locked(name, func(s *Stripe, h uint64) {
				exists := m.want[name] != nil
				if !u.Save(s, h, []byte(name)) {
					return // its nodes are in another table
				}
				changes := 1 + m.rng.IntN(3)
				if m.rng.IntN(40) == 0 {
					changes = 200
				}
				for range changes {
					m.c.Open(s, h, []byte(name), p.kind, exists)
					m.changeOnce(&m.c, p)
					// The first change creates the key, and removing the last element deletes it
					// unless it is a stream.
					exists = (exists || m.c.Changed()) && (len(p.elements) > 0 || p.kind == KindStream)
					m.c.Close(Meta{Version: m.op})
				}
				// Keep the changes one time in five. Otherwise roll them back, usually after also
				// deleting, replacing or copying the key.
				switch m.rng.IntN(5) {
				case 0:
					u.Keep()
					m.want[name] = p
					if !exists {
						delete(m.want, name)
					}
					return
				case 1:
					s.Delete(h, []byte(name))
				case 2:
					s.Put(h, []byte(name), []byte("a string"), Meta{})
				case 3:
					m.copyWithinStripe(&u, s, h, name)
				}
				u.Restore()
			})
		}
		m.end()
	}
}

// copyWithinStripe copies a collection to the same key in another database, which is in the same
// stripe, and modifies the copy.
func (m *collectionModel) copyWithinStripe(u *Undo, s *Stripe, h uint64, name string) {
	var e Entry
	if !s.Find(h, []byte(name), &e) {
		return
	}
	to := database.AppendKey(nil, 1, []byte(name))
	h = m.table.Hash(to)
	u.Save(s, h, to)
	s.PutCopy(h, to, &e, Meta{})
	m.c.Open(s, h, to, kindOfName(name), true)
	m.c.Cut(0, m.c.Len()/2)
	m.c.Close(Meta{})
}

// blobState is the state of a string as observed through Find.
type blobState struct {
	found    bool
	value    string
	version  uint64
	expireAt int64
}

func blobStateOf(s *Stripe, h uint64, key []byte) blobState {
	var e Entry
	found := s.Find(h, key, &e)
	var value []byte
	for _, part := range e.Blob().Parts(0, e.Blob().Len()) {
		value = append(value, part...)
	}
	return blobState{found, string(value), e.Version, e.ExpireAt}
}

// changeBlob applies one random write to a string. The lengths cover both sides of longBlob, above
// which Undo saves only the modified pages.
func changeBlob(rng *rand.Rand, s *Stripe, h uint64, key []byte) {
	length := []int{3, 300, longBlob, longBlob + 1, 3 * longBlob, maxRun + 9}[rng.IntN(6)]
	value := bytes.Repeat([]byte{byte(1 + rng.IntN(255))}, length)
	// Vary the size of the header with versions of every width, with or without an
	// expiry time.
	m := Meta{Version: rng.Uint64() >> rng.IntN(64), ExpireAt: int64(rng.IntN(2)) << 50}
	switch old := blobStateOf(s, h, key); rng.IntN(9) {
	case 0:
		s.Put(h, key, value, m)
	case 1:
		s.Delete(h, key)
	case 2:
		s.SetMeta(h, key, m)
	case 3:
		s.Append(h, key, value[:min(length, 2*longBlob)], m)
	case 4:
		if old.found {
			s.Edit(h, key, length, len(value), m).Write(0, value)
		}
	default:
		s.WriteAt(h, key, rng.IntN(len(old.value)+10), value[:min(length, 500)], m)
	}
}

func TestUndo_RestoresStrings(t *testing.T) { withAndWithoutCompression(t, undoStrings) }

// undoStrings makes a few random changes under an Undo in each round. It usually rolls them back,
// and checks that the keys return to their previous state.
func undoStrings(t *testing.T, mem *Memory) {
	rng := rand.New(rand.NewPCG(1, 2))
	table := New(Options{Memory: mem, Stripes: 1})
	s := table.Stripe(0)
	keys := [][]byte{[]byte("a"), []byte("b")}
	var u Undo
	for round := range suite.Size(200, 6000) {
		s.Lock()
		if round%100 == 50 {
			table.SwapLocked(0, 1, 7)
		}
		var before []blobState
		for _, key := range keys {
			before = append(before, blobStateOf(s, table.Hash(key), key))
		}
		for range 1 + rng.IntN(6) {
			key := keys[rng.IntN(len(keys))]
			u.Save(s, table.Hash(key), key)
			changeBlob(rng, s, table.Hash(key), key)
		}
		if rng.IntN(3) == 0 {
			u.Keep()
			// The changes are kept, so Restore has nothing to undo and there is nothing to compare.
			before = nil
		}
		u.Restore()
		for i, want := range before {
			if got := blobStateOf(s, table.Hash(keys[i]), keys[i]); got != want {
				t.Fatalf("round %d: key %s = %.40v after Restore, want %.40v", round, keys[i], got, want)
			}
		}
		s.Unlock()
		mustCheck(t, table)
	}
	table.Close()
	if mem.Used() != 0 || mem.Data() != 0 {
		t.Errorf("after Close: Used() = %d, Data() = %d, want 0 and 0", mem.Used(), mem.Data())
	}
}
