//go:build integration || long

package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests check that bulk-loading a collection gives the same result as adding its elements one
// at a time. That includes the form: a small collection is packed into a single value, and a large
// one is a B+tree.
//
// smallNodes lowers the size limits so that a few elements produce a deep tree. testMember(i)
// generates awkward sorted set members, with long common prefixes and colliding hashes.
// checkMembers verifies a sorted set's index by member, and table.check verifies the table's
// invariants. suite.Size(a, b) is a by default, and b under the "long" build tag.

// Fill is the bulk-loading fast path for collections. For random elements, including duplicate and
// unsorted ones, it must produce the same contents and the same form (packed or tree) as calling
// Add for each element.
func TestFill_EqualsAddingElementsOneByOne(t *testing.T) {
	smallNodes(t)
	for seed := range suite.Size[uint64](600, 3000) {
		rng := rand.New(rand.NewPCG(seed, 1))
		kind := []uint8{KindHash, KindSet, KindSorted, KindList}[seed%4]
		elements := make([]Element, rng.IntN([]int{5, 130, 400}[rng.IntN(3)]))
		keys := 1 + rng.IntN(10000)
		for i := range elements {
			e := &elements[i]
			key := fmt.Append(nil, "k", rng.IntN(keys))
			value := bytes.Repeat([]byte("v"), rng.IntN(4))
			switch kind {
			case KindHash:
				e.Key = key
				e.Value = value
				if rng.IntN(20) == 0 {
					e.ExpireAt = 1 + rng.Int64N(1<<40)
				}
			case KindList:
				e.Value = append(key, value...)
			case KindSet:
				e.Key = key
			case KindSorted:
				e.Key = key
				// Scores mostly ascend, with occasional ties and inversions.
				e.Score = float64(i - rng.IntN(2)*rng.IntN(3))
				// In half of the sorted sets, use members from testMember and give each run of 50
				// the same score.
				if seed%8 == 2 {
					e.Key = testMember(i + rng.IntN(2)*rng.IntN(keys))
					e.Score = float64(i / 50)
				}
			}
		}
		table := New(Options{Stripes: 1})
		s := table.Stripe(0)
		s.Lock()
		// Index 0 holds the result of Fill, and index 1 the result of Add.
		var values [2][]byte
		var packed [2]bool
		for i, key := range []string{"filled", "single"} {
			c := Collection{PackLargerSortedSets: seed%3 == 0}
			h := table.Hash([]byte(key))
			c.Open(s, h, []byte(key), kind, false)
			if i == 0 {
				c.Fill(len(elements), func(i int) Element { return elements[i] })
			} else {
				for _, e := range elements {
					c.Add(e)
				}
			}
			packed[i] = !c.large
			if c.large && kind == KindSorted {
				checkMembers(t, &c)
			}
			c.Close(Meta{Version: 1})
			var e Entry
			if s.Find(h, []byte(key), &e) {
				values[i] = e.AppendValue(nil)
			}
		}
		s.Unlock()
		if !bytes.Equal(values[0], values[1]) || packed[0] != packed[1] {
			t.Fatalf("seed %d, kind %d: Fill and Add differ for %d elements (packed: %v):\nFill: %q\nAdd:  %q",
				seed, kind, len(elements), packed, values[0], values[1])
		}
		if err := table.check(); err != nil {
			t.Fatalf("seed %d: invariant violated: %v", seed, err)
		}
		table.Close()
	}
}

// FillStream must likewise match repeated calls to Set, for a random mix of stream entries and
// metadata elements (see Collection.Side).
func TestFillStream_EqualsAddingElementsOneByOne(t *testing.T) {
	smallNodes(t)
	for seed := range uint64(1000) {
		rng := rand.New(rand.NewPCG(seed, 2))
		table := New(Options{Stripes: 1})
		s := table.Stripe(0)
		s.Lock()
		var filled, single Collection
		var all StreamElements
		filled.Open(s, table.Hash([]byte("filled")), []byte("filled"), KindStream, false)
		single.Open(s, table.Hash([]byte("single")), []byte("single"), KindStream, false)
		for range rng.IntN([]int{5, 60, 400}[rng.IntN(3)]) {
			// An entry's key is a 16-byte stream ID. Metadata elements use only its last byte as
			// their key.
			key := binary.BigEndian.AppendUint64(make([]byte, 8, 16), rng.Uint64N(1000))
			value := bytes.Repeat([]byte("v"), rng.IntN(4))
			if side := rng.IntN(3) == 0; side {
				single.Side().Set(key[15:], value)
				all.Add(true, key[15:], value)
			} else {
				single.Set(key, value)
				all.Add(false, key, value)
			}
		}
		filled.FillStream(&all)
		if a, b := filled.AppendTo(nil), single.AppendTo(nil); !bytes.Equal(a, b) || filled.large != single.large {
			t.Fatalf("seed %d: FillStream and Set differ (tree form: %v and %v):\nFillStream: %q\nSet:        %q",
				seed, filled.large, single.large, a, b)
		}
		filled.Close(Meta{Version: 1})
		single.Close(Meta{Version: 1})
		s.Unlock()
		if err := table.check(); err != nil {
			t.Fatalf("seed %d: invariant violated: %v", seed, err)
		}
		table.Close()
	}
}
