package vector

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"hash/fnv"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"
)

// model wraps an Index and keeps a copy of its vectors, so that results can be checked against a
// brute-force search.
type model struct {
	*Index
	docs map[uint32][][]float64
}

func newModel(o Options) *model {
	o.Type = Float32
	return &model{New(o), map[uint32][][]float64{}}
}

func (m *model) set(doc uint32, vectors ...[]float64) {
	m.Set(doc, vectors...)
	m.docs[doc] = vectors
	if len(vectors) == 0 {
		delete(m.docs, doc)
	}
}

func (m *model) query(v []float64, allowed *roaring.Bitmap) Query {
	load := func(doc uint32, use func([]byte)) {
		for _, v := range m.docs[doc] {
			use(m.copyOf(v))
		}
	}
	q := plainQuery(v)
	q.Allowed = allowed
	q.Load = load
	return q
}

func plainQuery(v []float64) Query {
	return Query{Vector: v, Spend: func(int) bool { return true }, Order: cmp.Compare[uint32]}
}

// bruteForce returns every allowed document, nearest first.
func (m *model) bruteForce(q Query) (hits []Hit) {
	for doc, vectors := range m.docs {
		if q.Allowed != nil && !q.Allowed.Contains(doc) {
			continue
		}
		hit := Hit{doc, math.Inf(1)}
		for _, v := range vectors {
			hit.Distance = min(hit.Distance, m.distance(q.Vector, v))
		}
		hits = append(hits, hit)
	}
	slices.SortFunc(hits, func(a, b Hit) int {
		return cmp.Or(cmp.Compare(a.Distance, b.Distance), cmp.Compare(a.Doc, b.Doc))
	})
	return hits
}

// recall runs the queries and returns the fraction of the 10 nearest documents that Nearest found,
// along with the mean work per query.
func (m *model) recall(t *testing.T, queries [][]float64, allowed *roaring.Bitmap) (fraction float64, work int) {
	t.Helper()
	found := 0
	total := 0
	for _, v := range queries {
		q := m.query(v, allowed)
		q.EF = cmp.Or(m.EFRuntime, 40)
		q.Spend = func(n int) bool { work += n; return true }
		want := m.bruteForce(q)
		want = want[:min(10, len(want))]
		got := m.Nearest(q, 10)
		if len(got) != len(want) {
			t.Fatalf("Nearest returned %d hits, want %d", len(got), len(want))
		}
		for _, hit := range got {
			if m.docs[hit.Doc] == nil || (allowed != nil && !allowed.Contains(hit.Doc)) {
				t.Fatalf("Nearest returned document %d, which is deleted or not allowed", hit.Doc)
			}
			if hit.Distance <= want[len(want)-1].Distance {
				found++
			}
		}
		total += len(want)
	}
	return float64(found) / float64(total), work / len(queries)
}

// around returns a random vector near center. Its components are exactly representable as float32.
func around(r *rand.Rand, center []float64, spread float64) []float64 {
	v := make([]float64, len(center))
	for i, c := range center {
		v[i] = float64(float32(c + float64(spread*float64(r.IntN(2001)-1000))/1000))
	}
	return v
}

func compareWithBruteForce(t *testing.T, r *rand.Rand, m *model, v []float64) {
	t.Helper()
	q := m.query(v, nil)
	if r.IntN(2) == 0 {
		q.Allowed = roaring.New()
		q.Allowed.AddRange(r.Uint64N(200), 1000)
	}
	all := m.bruteForce(q)
	k := r.IntN(20)
	if got := m.Nearest(q, k); !slices.Equal(got, all[:min(k, len(all))]) {
		t.Fatalf("Nearest(%d) = %v, want %v", k, got, all[:min(k, len(all))])
	}
	if k < len(all) {
		radius := all[k].Distance
		want := slices.DeleteFunc(all, func(h Hit) bool { return h.Distance > radius })
		if got := m.Within(q, radius); !slices.Equal(got, want) {
			t.Fatalf("Within(%v) = %v, want %v", radius, got, want)
		}
	}
}

// This test hashes the search results and the links of a fixed graph. The digest must be the same
// on arm64, with GOAMD64=v3, and with SIMD_DISABLE=all.
func TestGraph_IsTheSameOnAllProcessors(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	digest := fnv.New32a()
	m := newModel(Options{Dimension: 100, Metric: Cosine, M: 8, EFConstruction: 60})
	for doc := range uint32(600) {
		v := around(r, make([]float64, 100), 1)
		m.set(doc, v)
		if doc%3 == 2 {
			m.set(doc - 1)
		}
		m.Link(2)
		q := m.query(v, nil)
		q.EF = 5
		hits := m.Nearest(q, 3)
		fmt.Fprint(digest, hits)
	}
	for _, n := range m.extras {
		fmt.Fprint(digest, n.links)
	}
	if got, want := digest.Sum32(), uint32(0x401e7bb6); got != want {
		t.Errorf("digest = %#x, want %#x", got, want)
	}
}

func TestSet_LeavesAnUnchangedVectorInTheGraph(t *testing.T) {
	m := newModel(Options{Dimension: 2, Metric: L2, M: 16})
	m.set(1, []float64{1, 2})
	m.Link(1)
	m.set(1, []float64{1, 2})
	if got := m.Pending(); got != 0 {
		t.Errorf("Pending() = %d, want 0", got)
	}
}

func TestSet_WithoutVectorsFreesMemoryAndSlots(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	m := newModel(Options{Dimension: 64, Metric: L2, M: 16})
	for range 5 {
		for doc := range uint32(100) {
			m.set(doc, around(r, make([]float64, 64), 1))
		}
		m.Link(50)
		full := m.Bytes()
		for doc := range uint32(100) {
			m.Set(doc)
		}
		if empty := m.Bytes(); empty > full/50 {
			t.Errorf("Bytes() = %d when empty and %d when full, want a ratio of at most 2%%", empty, full)
		}
		m.Link(100)
	}
	// All five rounds must have reused the same 100 slots. Slot 0 is reserved.
	if len(m.nodes) != 101 || m.linked != 0 {
		t.Errorf("the index has %d slots and %d linked nodes, want 101 and 0", len(m.nodes), m.linked)
	}
}

func TestSearch_StopsWhenSpendReturnsFalse(t *testing.T) {
	m := newModel(Options{Dimension: 1, Metric: L2})
	for doc := range uint32(1000) {
		m.set(doc, []float64{float64(doc)})
	}
	q := m.query([]float64{0}, nil)
	loads := 0
	q.Load = func(uint32, func([]byte)) { loads++ }
	q.Spend = func(int) bool { return false }
	m.Within(q, 1e9)
	if loads > batchSize {
		t.Errorf("Within loaded %d vectors, want at most one batch of %d", loads, batchSize)
	}
}

func TestDecode_ReadsEachTypeAndRejectsInvalidVectors(t *testing.T) {
	for _, c := range []struct {
		t    Type
		blob string
		want []float64 // nil if the vector is invalid
	}{
		// Each blob is two little-endian components in hex.
		{Float32, "0000404000008040", []float64{3, 4}},
		{Float64, "9a9999999999b93f00000000000000c0", []float64{0.1, -2}},
		{Float16, "003800c0", []float64{0.5, -2}},
		{BFloat16, "003f0040", []float64{0.5, 2}},
		{Int8, "03fc", []float64{3, -4}},
		{Uint8, "03fc", []float64{3, 252}},
		// This blob is one byte too short.
		{Float32, "00004040000080", nil},
		{Float32, "000040400000c07f", nil}, // NaN
		{Float32, "000040400000807f", nil}, // infinity
	} {
		blob, _ := hex.DecodeString(c.blob)
		got, ok := (&Options{Type: c.t, Dimension: 2}).Decode(blob)
		if ok != (c.want != nil) || (ok && !slices.Equal(got, c.want)) {
			t.Errorf("Decode(%s %s) = %v, %v, want %v", c.t, c.blob, got, ok, c.want)
		}
	}
}

// For (3, 4) and (1, 2), L2 is the squared distance 4+4, the inner product distance is 1-11, and
// the cosine distance is 1-11/(5√5).
func TestDistance_IsDefinedAsInRedis(t *testing.T) {
	for metric, want := range map[Metric]float64{L2: 8, InnerProduct: -10, Cosine: 0.0161300897598} {
		o := Options{Metric: metric}
		if got := o.distance([]float64{3, 4}, []float64{1, 2}); math.Abs(got-want) > 1e-7 {
			t.Errorf("%s distance = %v, want %v", metric, got, want)
		}
	}
}

func TestCosine_IsExactForTinyVectors(t *testing.T) {
	for _, size := range []float64{1, 1e-100, 1e-200, 5e-324} {
		o := Options{Type: Float64, Dimension: 2, Metric: Cosine}
		x := New(o)
		var blobs [][]byte
		for doc, v := range [][]float64{{0, size}, {-size, 0}, {2 * size, 0}} {
			blobs = append(blobs, o.copyOf(v))
			x.Set(uint32(doc), v)
		}
		q := plainQuery([]float64{size, 0})
		q.Load = func(doc uint32, use func([]byte)) { use(blobs[doc]) }
		got := x.Nearest(q, 3)
		// A Hit is a document and its distance. Document 2 is parallel to the query, 0 is
		// orthogonal to it, and 1 is opposite.
		if want := []Hit{{2, 0}, {0, 1}, {1, 2}}; !slices.Equal(got, want) {
			t.Errorf("with components of size %g, Nearest = %v, want %v", size, got, want)
		}
	}
}

func BenchmarkNearest(b *testing.B) {
	for name, links := range map[string]int{"FLAT": 0, "HNSW": 16} {
		r := rand.New(rand.NewPCG(1, 1))
		x := New(Options{Type: Float32, Dimension: 100, Metric: Cosine, M: links, EFConstruction: 200, KeepVectors: true})
		for doc := range uint32(20_000) {
			x.Set(doc, around(r, make([]float64, 100), 1))
		}
		x.Link(20_000)
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				x.Nearest(plainQuery(around(r, make([]float64, 100), 1)), 10)
			}
		})
	}
}
