//go:build integration || long

package vector

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
)

// Applications store a placeholder vector when an embedding is missing. A placeholder near the
// origin is closer to each vector than any other cluster is, so it could displace the links between
// clusters.
func TestGraph_KeepsItsRecallAmongPlaceholders(t *testing.T) {
	const size, dimension = 3000, 64
	for _, c := range []struct {
		// One document in every c.every is the placeholder, whose components all equal c.component.
		component      float64
		every, maxWork int
	}{{0, 20, size / 4}, {0, size, size / 4}, {1.0 / 64, 20, size}, {0.5, 20, size / 4}} {
		r := rand.New(rand.NewPCG(1, 1))
		m := newModel(Options{Dimension: dimension, Metric: L2, M: 16, EFConstruction: 200, EFRuntime: 10})
		placeholder := slices.Repeat([]float64{c.component}, dimension)
		var centers [][]float64
		for range 61 {
			centers = append(centers, around(r, make([]float64, dimension), 1))
		}
		for doc := range size {
			if doc%c.every == 0 {
				m.set(uint32(doc), placeholder)
			} else {
				m.set(uint32(doc), around(r, centers[r.IntN(len(centers))], 0.4))
			}
		}
		m.Link(size)
		// Delete one document, which is a placeholder in the cases where every is 20.
		m.set(20)
		if recall, work := m.recall(t, centers, nil); recall < 0.95 || work > c.maxWork {
			t.Errorf("%+v: recall %.3f with %d comparisons, want at least 0.95", c, recall, work)
		}
		if hit := m.Nearest(m.query(placeholder, nil), 1)[0]; hit.Distance != 0 {
			t.Errorf("%+v: Nearest(placeholder) = %v, want a hit at distance 0", c, hit)
		}
	}
}

// This test checks recall and the number of comparisons at each stage of a graph's life: before and
// after linking, with increasingly selective filters, and after half of the vectors have been
// replaced.
func TestGraph_KeepsItsRecallWithFiltersAndChurn(t *testing.T) {
	const size, dimension = 6000, 16
	r := rand.New(rand.NewPCG(1, 1))
	random := func() []float64 { return around(r, make([]float64, dimension), 1) }
	m := newModel(Options{Dimension: dimension, Metric: Cosine, M: 12, EFConstruction: 100})
	var queries [][]float64
	for range 30 {
		queries = append(queries, random())
	}
	check := func(when string, allowed *roaring.Bitmap, atLeast float64, maxWork int) float64 {
		t.Helper()
		recall, work := m.recall(t, queries, allowed)
		t.Logf("%s: recall %.3f with %d comparisons", when, recall, work)
		if recall < atLeast || work > maxWork {
			t.Errorf("%s: recall %.3f with %d comparisons, want at least %.3f with at most %d",
				when, recall, work, atLeast, maxWork)
		}
		return recall
	}
	every := func(step uint32) *roaring.Bitmap {
		allowed := roaring.New()
		for doc := uint32(0); doc < size; doc += step {
			allowed.Add(doc)
		}
		return allowed
	}

	for doc := range uint32(size) {
		m.set(doc, random())
	}
	check("before linking", nil, 1, 2*size)
	// The last three arguments of check are the filter, the minimum recall and the maximum
	// comparisons per query. A recall of 1 is required wherever the search scans instead of walking
	// the graph.
	m.Link(size - 500)
	check("partly linked", nil, 0.97, size/3)
	m.Link(size)
	before := check("linked", nil, 0.97, size/5)
	check("filter that allows 50%", every(2), 0.97, size/5)
	check("filter that allows 1%", every(100), 1, size/50)
	check("filter that allows 0.1%", every(1000), 1, size/400)

	for _, doc := range r.Perm(size)[:size/2] {
		m.set(uint32(doc))
	}
	check("half deleted", nil, 0.97, size/5)
	m.Link(size)
	check("half deleted and repaired", nil, 0.97, size/5)
	for doc := range uint32(size / 2) {
		m.set(size+doc, random())
	}
	m.Link(size)
	check("after 50 % churn", nil, before-0.01, size/5)
}

// Without a graph, results must be exact even though the index stores quantized vectors. Most of
// the shapes are chosen so that quantization loses a lot of precision.
func TestIndex_WithoutAGraphEqualsBruteForce(t *testing.T) {
	shapes := map[string]struct {
		centre []float64
		spread float64
	}{
		"uniform":                {make([]float64, 24), 1},
		"one dominant component": {[]float64{500, 0, 0, 0, 0, 0}, 1},
		"places in one town":     {[]float64{48.1, 11.5}, 0.01},
		"huge":                   {make([]float64, 3), 1e15},
		"all equal":              {[]float64{1, 2, 3}, 0},
	}
	for name, shape := range shapes {
		for _, metric := range []Metric{L2, InnerProduct, Cosine} {
			t.Run(name+" "+string(metric), func(t *testing.T) {
				r := rand.New(rand.NewPCG(1, 1))
				random := func() []float64 {
					if r.IntN(50) == 0 {
						return make([]float64, len(shape.centre))
					}
					return around(r, shape.centre, shape.spread)
				}
				m := newModel(Options{Dimension: len(shape.centre), Metric: metric, KeepVectors: metric != L2})
				for step := range 1000 {
					doc := r.Uint32N(300)
					// Keep a random prefix of the document's vectors and append up to two new ones.
					// This covers insertion, replacement and deletion.
					kept := m.docs[doc][:r.IntN(len(m.docs[doc])+1)]
					m.set(doc, slices.Concat(kept, [][]float64{random(), random()}[:r.IntN(3)])...)
					if step%20 == 19 {
						compareWithBruteForce(t, r, m, random())
					}
				}
			})
		}
	}
}

// Clusters of vectors are added one after another and the oldest are deleted, as happens when
// tenants come and go. Link always lags behind the writes.
func TestGraph_KeepsItsRecallOnHardData(t *testing.T) {
	const live = 2000
	for _, c := range []struct {
		name           string
		size           int
		offset, spread float64
	}{
		{"small clusters", 20, 0, 0.2},
		{"large clusters", 400, 0, 0.2},
		{"equal vectors", 100, 0, 0},
		{"far from the origin", 20, 1000, 0.2},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, 1))
			m := newModel(Options{Dimension: 16, Metric: L2, M: 12, EFConstruction: 100, KeepVectors: true})
			var center []float64
			var queries [][]float64
			for doc := range 2 * live {
				if doc%c.size == 0 {
					center = around(r, slices.Repeat([]float64{c.offset}, 16), 1)
				}
				m.set(uint32(doc), around(r, center, c.spread))
				m.Link(m.Pending() - 100)
				if doc < live {
					continue
				}
				// Calling set without vectors deletes the document.
				m.set(uint32(doc - live))
				if doc%80 == 0 {
					queries = append(queries, around(r, center, 0.1))
				}
			}
			// The filter excludes the newest quarter of the live documents.
			older := roaring.New()
			older.AddRange(0, live+live*3/4)
			for _, allowed := range []*roaring.Bitmap{nil, older} {
				if recall, _ := m.recall(t, queries, allowed); recall < 0.95 {
					t.Errorf("recall = %.3f (filtered: %v), want at least 0.95", recall, allowed != nil)
				}
			}
		})
	}
}
