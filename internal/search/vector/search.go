package vector

import (
	"cmp"
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tphakala/simd/i8"
)

const (
	// defaultEF is the number of candidates that a walk keeps, unless EF_RUNTIME is set.
	defaultEF = 100
	// scanPerCandidate is the number of codes that a scan compares in the time that a walk needs
	// for each candidate that it keeps.
	scanPerCandidate = 30
	// batchSize is the number of codes that a scan compares with one call of the SIMD kernel.
	batchSize = 64
)

// Query is what Nearest and Within have in common.
type Query struct {
	Vector  []float64       // must fit (Options.Fits)
	Allowed *roaring.Bitmap // the documents to choose from; nil allows all
	EF      int             // HNSW's EF_RUNTIME: a higher value misses fewer neighbours

	// Load calls use with the binary vector that was last set for a document.
	// It is required unless the index has KeepVectors.
	Load func(doc uint32, use func(blob []byte))
	// Spend receives the number of compared vectors. If it returns false, the search ends with a
	// meaningless result.
	Spend func(work int) bool
	// Order orders documents at the same distance.
	Order func(a, b uint32) int
}

// Hit is a document and its exact distance from the query.
type Hit struct {
	Doc      uint32
	Distance float64
}

// Nearest returns the k nearest documents, nearest first. It returns fewer only if there are no more.
func (x *Index) Nearest(q Query, k int) []Hit {
	k = min(k, x.vectors)
	if k <= 0 {
		return nil
	}
	s := x.newSearch(q, k, math.Inf(1))
	defer x.scratch.Put(s.scratch)
	if !s.useGraph() {
		s.scan()
	}
	return s.result()
}

// Within returns all documents whose distance is at most radius, nearest first.
func (x *Index) Within(q Query, radius float64) []Hit {
	s := x.newSearch(q, math.MaxInt32, x.round(radius))
	defer x.scratch.Put(s.scratch)
	s.scan()
	return s.result()
}

// search collects the k nearest of the slots that are offered to it.
type search struct {
	Query
	*scratch
	x      *Index
	target code
	full   []float64 // the vector that is being re-ranked

	k      int
	limit  float64 // no document beyond this distance can be in the result
	hits   []Hit
	trimAt int  // the length of hits at which they are sorted and cut to k again
	ended  bool // by Spend

	postpones bool // flush collects candidates in scratch.postponed, instead of re-ranking them
}

// bounded is a slot and a lower bound of its distance from the query.
type bounded struct {
	slot  uint32
	bound float64
}

// maxPostponed is the number of candidates among which a scan looks for its first hits.
const maxPostponed = 8192

func (x *Index) newSearch(q Query, k int, limit float64) *search {
	s := &search{Query: q, scratch: x.scratch.Get().(*scratch), x: x, k: k, limit: limit, trimAt: k}
	s.target = x.encode(q.Vector)
	s.full = make([]float64, len(q.Vector))
	s.slots = s.slots[:0]
	s.work = 0
	return s
}

// useGraph searches the graph and the pending vectors. It returns false if a scan is needed,
// because that is cheaper or because the walk was of no use.
func (s *search) useGraph() bool {
	x := s.x
	allowed := x.vectors
	if s.Allowed != nil {
		allowed = min(allowed, int(s.Allowed.GetCardinality()))
	}
	// Aim at twice as many nodes as needed. The fewer nodes qualify, the wider the walk must be.
	ef := max(cmp.Or(s.EF, x.EFRuntime, defaultEF), max(2*s.k, 10)*x.linked/max(allowed, 1))
	if ef >= min(allowed, x.linked)/scanPerCandidate {
		return false
	}

	found := x.walk(s.scratch, &s.target, ef)
	if len(found) < ef || !s.codesCanResolve(found[ef-1].slot()) || s.endsInCopies(found) {
		return false
	}
	offered := 0
	offerIfAllowed := func(slot uint32) bool {
		if n := &x.nodes[slot]; n.live && (s.Allowed == nil || s.Allowed.Contains(n.doc)) {
			s.offer(slot)
			offered++
		}
		return !s.ended
	}
	for _, c := range found {
		offerIfAllowed(c.slot())
	}
	s.flush()
	if math.IsInf(s.limit, 1) { // fewer than k documents
		return false
	}
	x.pending.Iterate(offerIfAllowed)
	enough := offered + s.k // all zero vectors have the same distance
	x.zeros.Iterate(func(slot uint32) bool { return offerIfAllowed(slot) && offered < enough })
	return true
}

// endsInCopies reports whether copies of one vector fill the farther half of a walk's result. They
// have then displaced the candidates through which the walk could have found nearer nodes.
func (s *search) endsInCopies(found []candidate) bool {
	last := s.x.nodes[found[len(found)-1].slot()].bytes
	return !slices.ContainsFunc(found[len(found)/2:], func(c candidate) bool {
		return !slices.Equal(s.x.nodes[c.slot()].bytes, last)
	})
}

// codesCanResolve reports whether a node is clearly farther from the query than the rounding
// errors of their codes. If not even the last node of a walk is, its choice was arbitrary. That
// happens when vectors differ very little, as the coordinates of places in one town do.
func (s *search) codesCanResolve(slot uint32) bool {
	c := &s.x.nodes[slot].code
	estimate := s.x.estimate(&s.target, c, i8.DotProduct(s.target.bytes, c.bytes))
	resolution := 2 * (s.target.err + c.err)
	return s.x.innerProduct || estimate > resolution*resolution
}

// scan offers every vector of every allowed document.
func (s *search) scan() {
	x := s.x
	s.postpones = math.IsInf(s.limit, 1) && s.k < maxPostponed/16
	defer func() {
		s.flush()
		s.rankPostponed()
	}()
	offerDocument := func(doc uint32) bool {
		if int(doc) >= len(x.first) {
			return false
		}
		for slot := x.first[doc]; slot != 0; slot = x.nodes[slot].next {
			s.offer(slot)
		}
		return !s.ended
	}
	if s.Allowed != nil {
		s.Allowed.Iterate(offerDocument)
		return
	}
	for doc := uint32(0); offerDocument(doc); doc++ {
	}
}

func (s *search) offer(slot uint32) {
	s.slots = append(s.slots, slot)
	if len(s.slots) == batchSize {
		s.flush()
	}
}

// flush compares the offered slots with the query, and re-ranks those that may be near enough.
func (s *search) flush() {
	for i, dot := range s.x.dots(s.scratch, &s.target, s.slots) {
		c := bounded{s.slots[i], s.x.lowerBound(&s.target, &s.x.nodes[s.slots[i]].code, dot)}
		if s.postpones {
			s.postponed = append(s.postponed, c)
		} else if c.bound <= s.limit {
			s.rank(c.slot)
		}
	}
	s.slots = s.slots[:0]
	if len(s.postponed) >= maxPostponed {
		s.rankPostponed()
	}
	s.ended = s.ended || !s.Spend(s.work)
	s.work = 0
}

// rankPostponed splits the postponed candidates into about 2k groups, and re-ranks the most promising
// one of each group first. That gives a tight limit, so few of the others have to be loaded.
func (s *search) rankPostponed() {
	size := len(s.postponed)/2/s.k + 1
	for group := range slices.Chunk(s.postponed, size) {
		best := &group[0]
		for i := range group {
			if group[i].bound < best.bound {
				best = &group[i]
			}
		}
		s.rank(best.slot)
		best.slot = 0
	}
	s.trim()
	for _, c := range s.postponed {
		if c.slot != 0 && c.bound <= s.limit {
			s.rank(c.slot)
		}
	}
	s.postponed = s.postponed[:0]
	s.postpones = false
}

// rank adds a slot's document to the hits, if its exact distance is within the limit.
func (s *search) rank(slot uint32) {
	n := &s.x.nodes[slot]
	if distance := s.distance(n); distance <= s.limit {
		s.hits = append(s.hits, Hit{n.doc, distance})
	}
	if len(s.hits) >= s.trimAt {
		s.trim()
	}
}

// distance returns the exact distance of a node's document from the query.
func (s *search) distance(n *node) float64 {
	o := &s.x.Options
	nearest := math.Inf(1)
	s.work++
	compare := func(t Type, blob []byte) {
		if len(blob) == o.Dimension*t.Size() {
			t.decode(s.full, blob)
			o.enlarge(s.full)
			nearest = min(nearest, o.distance(s.Vector, s.full))
		}
	}
	if !o.KeepVectors {
		s.Load(n.doc, func(blob []byte) { compare(o.Type, blob) })
		return nearest
	}
	for slot := s.x.first[n.doc]; slot != 0; slot = s.x.nodes[slot].next {
		compare(o.copyType(), s.x.extras[slot].copy)
	}
	return nearest
}

// trim sorts the hits, drops those that were found twice, and keeps the nearest k.
func (s *search) trim() {
	slices.SortFunc(s.hits, func(a, b Hit) int {
		if a.Distance != b.Distance {
			return cmp.Compare(a.Distance, b.Distance)
		}
		return s.Order(a.Doc, b.Doc)
	})
	s.hits = slices.Compact(s.hits)
	if len(s.hits) >= s.k {
		s.hits = s.hits[:s.k]
		s.limit = s.hits[s.k-1].Distance
	}
	s.trimAt = s.k + s.k/2 + 1
}

func (s *search) result() []Hit {
	s.flush()
	s.trim()
	return s.hits
}
