//go:build integration || long

package store

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests check two memory guarantees from the package documentation on randomly generated
// data. A table that is loaded from a snapshot is barely larger than the original, and compaction
// barely increases resident memory while it runs.

// dataset describes the contents of a table to be generated.
type dataset struct {
	kind           uint8
	keys, elements int  // elements per key
	bytes          int  // size of each element
	varied         bool // element sizes vary from 0.5 to 1.5 times bytes
	bulk           bool // use Fill, which produces nodes without spare capacity
	expiring       bool // hash fields have expiry times
	tied           bool // sorted set members have equal scores and differ only in their last bytes
}

// randomDataset returns a dataset of about totalBytes. Element sizes and counts are drawn from a
// log-uniform distribution.
func randomDataset(rng *rand.Rand, kind uint8, totalBytes int) dataset {
	between := func(low, high int) int {
		return int(float64(low) * math.Pow(float64(high)/float64(low), rng.Float64()))
	}
	d := dataset{
		kind: kind, elements: 1, bytes: between(8, 5000),
		varied: rng.IntN(2) == 0, bulk: rng.IntN(2) == 0, expiring: rng.IntN(2) == 0, tied: rng.IntN(2) == 0,
	}
	// Allow roughly 16 bytes of overhead for each element.
	count := totalBytes / (d.bytes + 16)
	if !IsBlob(kind) {
		d.elements = between(1, count)
	}
	d.keys = count / d.elements
	return d
}

var allKinds = []uint8{KindString, KindHash, KindSet, KindSorted, KindList, KindStream, KindDocument}

// element returns the i'th element of a collection in the dataset. Its first four bytes encode i,
// which makes it unique.
func (d dataset) element(i int) Element {
	size := d.bytes
	if d.varied {
		// Multiplying by a prime scatters the sizes reproducibly. At least four bytes are needed
		// for i.
		size = max(d.bytes/2+i*7919%d.bytes, 4)
	}
	text := make([]byte, size)
	binary.BigEndian.PutUint32(text, uint32(i))
	e := Element{Key: text[:4], Value: text, Score: float64(i)}
	switch {
	case d.kind == KindSorted && d.tied:
		// Move the unique bytes to the end, so that all members share a prefix of zeros.
		slices.Reverse(text)
		return Element{Key: text}
	case d.kind == KindSet, d.kind == KindSorted:
		return Element{Key: text, Score: e.Score}
	case d.kind == KindList:
		e.Key = nil
	case d.kind == KindHash && d.expiring:
		e.ExpireAt = int64(1 + i)
	}
	return e
}

// each opens every collection in the dataset and calls fn with it.
func (d dataset) each(table *Table, fn func(c *Collection)) {
	c := Collection{PackLargerSortedSets: true}
	for i := range d.keys {
		withKey(table, fmt.Sprint(i), func(s *Stripe, h uint64, key []byte) {
			c.Open(s, h, key, d.kind, true)
			fn(&c)
			c.Close(Meta{})
		})
	}
}

func (d dataset) fill(table *Table) {
	switch {
	case IsBlob(d.kind):
		for i := range d.keys {
			withKey(table, fmt.Sprint(i), func(s *Stripe, h uint64, key []byte) {
				s.Put(h, key, d.element(i).Value, Meta{Kind: d.kind})
			})
		}
	case d.bulk && d.kind != KindStream:
		d.each(table, func(c *Collection) { c.Fill(d.elements, d.element) })
	default:
		for i := range d.elements { // grow the collections together so that they share spans
			d.each(table, func(c *Collection) { c.Add(d.element(i)) })
		}
	}
}

// seededHash returns a hash function whose seed is drawn from rng, which makes it reproducible.
func seededHash(rng *rand.Rand) func([]byte) uint64 {
	seed := rng.Uint64()
	return func(key []byte) uint64 { return fold(elementHash(key)^seed, 0x9e3779b97f4a7c15) }
}

// This test loads random datasets from a view into a table with a different hash seed, and checks
// that the copy needs at most 2% more memory than the original, with the exceptions that the package
// documentation lists.
func TestLoad_NeedsAtMostTwoPercentMoreThanTheOriginal(t *testing.T) {
	rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
	// These shapes exceed 2%. The first was the worst of 60,000, and seed 1799092924 drew the second.
	datasets := []dataset{
		{kind: KindSet, keys: 75, elements: 4, bytes: 863, varied: true},
		{kind: KindSet, keys: 95, elements: 4, bytes: 673, varied: true, tied: true},
	}
	for range suite.Size(12, 400) {
		for _, kind := range allKinds {
			datasets = append(datasets, randomDataset(rng, kind, 256<<10))
		}
	}
	// Increase the key count in small steps to cover every phase of directory growth.
	for keys := 500; keys < suite.Size(20_000, 600_000); keys += keys / 16 {
		datasets = append(datasets, dataset{keys: keys, bytes: 4})
	}
	for _, d := range datasets {
		original := New(Options{Stripes: 1, Hash: seededHash(rng)})
		d.fill(original)
		loaded := New(Options{Stripes: 1, Hash: seededHash(rng), SizeHint: d.keys})
		view := original.NewView()
		for batch := view.Next(make([]Entry, 64)); len(batch) > 0; batch = view.Next(batch[:cap(batch)]) {
			if err := loaded.LoadAll(batch); err != nil {
				t.Fatal(err)
			}
		}
		view.Close()
		mustCheck(t, loaded)
		before, after := original.Stats(), loaded.Stats()
		allowed := before.Data / 50
		if size := d.elements * d.bytes; size > maxLeafSize/2 && size < 8*maxLeafSize && !IsBlob(d.kind) {
			allowed = before.Data / 20
		}
		// The tables have different hash seeds, so the loaded one may need extra segments.
		extraSegments := min(max(after.Segments-before.Segments, 0), 2)
		allowed += int64(extraSegments) * pageSize
		if after.Data > before.Data+allowed {
			t.Errorf("%+v: loaded table has %d bytes, %.3f times the original; want at most %d bytes",
				d, after.Data, float64(after.Data)/float64(before.Data), before.Data+allowed)
		}
		original.Close()
		loaded.Close()
	}
}

// compactionSlack is the maximum amount by which compaction may increase resident memory. Each of
// the 4 stripes needs one scratch page to merge segments.
const compactionSlack = 4 * pageSize

// This test interleaves random deletions, views and compaction steps, and checks after every step
// that compaction has not increased resident memory by more than compactionSlack.
func TestCompaction_BarelyIncreasesResidentMemory(t *testing.T) {
	rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
	for round := range suite.Size(28, 700) {
		d := randomDataset(rng, allKinds[round%len(allKinds)], 2<<20)
		memory := NewMemory(0)
		table := New(Options{Memory: memory, Hash: seededHash(rng)})
		d.fill(table)

		// Interleave two passes, just as Sweep and CompactStep each run their own.
		var passes [2]compaction
		var increase int64 // increase over the minimum since the data last changed
		step := func() (more bool) {
			before := memory.Resident()
			more = passes[rng.IntN(len(passes))].step(table)
			increase = max(increase+memory.Resident()-before, 0)
			if increase > compactionSlack {
				t.Fatalf("%+v: compaction increased resident memory by %d bytes, want at most "+
					"compactionSlack", d, increase)
			}
			return more
		}
		var views []*TableView
		for range 6 {
			if rng.IntN(2) == 0 { // an open view prevents moving nodes and merging segments
				views = append(views, table.NewView())
			}
			d.deleteSome(table, rng)
			if rng.IntN(2) == 0 {
				table.FreeGarbage()
			}
			for n := rng.IntN(len(views) + 1); n > 0; n-- {
				views[0].Close()
				views = slices.Delete(views, 0, 1)
			}
			increase = 0
			for n := rng.IntN(200); n > 0; n-- {
				step()
			}
		}
		for _, view := range views {
			view.Close()
		}
		for step() {
		}
		mustCheck(t, table)
		table.Close()
	}
}

// deleteSome deletes a random fraction of either the keys or the elements of each key.
func (d dataset) deleteSome(table *Table, rng *rand.Rand) {
	share := rng.Float64()
	if d.elements > 1 && rng.IntN(2) == 0 {
		d.each(table, func(c *Collection) {
			for n := int(share * float64(c.Len())); n > 0; n-- {
				at := rng.IntN(c.Len())
				c.Cut(at, at+1)
			}
		})
		return
	}
	for i := range d.keys {
		if rng.Float64() < share {
			withKey(table, fmt.Sprint(i), func(s *Stripe, h uint64, key []byte) { s.Delete(h, key) })
		}
	}
}
