package vector

import (
	"cmp"
	"math"
	"slices"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/tphakala/simd/i8"
)

const (
	// defaultEF is the number of candidates that a graph walk keeps if EF_RUNTIME is not set.
	defaultEF = 100
	// scanPerCandidate is the relative cost of a walk and a scan. Each candidate that a walk keeps
	// takes about as long as scanning this many codes.
	scanPerCandidate = 30
	// batchSize is the number of codes that a scan passes to the SIMD kernel in one call.
	batchSize = 64
)

// Query holds the parameters shared by Nearest and Within.
type Query struct {
	Vector  []float64       // must satisfy Options.Fits
	Allowed *roaring.Bitmap // documents to search, or nil for all
	EF      int             // HNSW's EF_RUNTIME; higher values miss fewer neighbors

	// Load calls use with the binary form of the vector most recently set for doc. It is required
	// unless Options.KeepVectors is set.
	Load func(doc uint32, use func(blob []byte))
	// Spend is called periodically with the number of vectors compared since the previous call. If
	// it returns false, the search stops and its result must be discarded.
	Spend func(work int) bool
	// Order breaks ties between documents at the same distance.
	Order func(a, b uint32) int
}

// A Hit is a document and its exact distance from the query.
type Hit struct {
	Doc      uint32
	Distance float64
}

// Nearest returns the k nearest documents, nearest first. It returns fewer than k only if there are
// not enough allowed documents.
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

// search holds the state of one call to Nearest or Within. A search has two steps. First, a graph
// walk or a scan offers it slots (positions in Index.nodes). It compares their codes, which are
// quantized vectors, with the query to get a lower bound on each distance. Second, it re-ranks each
// slot whose bound is within limit, by loading the full vector and computing the exact distance.
// The limit shrinks as the k nearest hits improve, so most full vectors are never loaded.
type search struct {
	Query
	*scratch
	x      *Index
	target code
	full   []float64 // buffer for the vector being re-ranked

	k       int
	limit   float64 // maximum distance of any document in the result
	hits    []Hit
	trimAt  int  // length at which hits is next sorted and truncated to k
	stopped bool // set once Spend has returned false

	// postponing makes flush collect candidates in scratch.postponed instead of re-ranking them
	// immediately. It is set at the start of a scan, when there is no limit yet to rule out
	// candidates; see rankPostponed.
	postponing bool
}

// boundedSlot pairs a slot with a lower bound on its distance from the query.
type boundedSlot struct {
	slot  uint32
	bound float64
}

// maxPostponed is the number of candidates that a scan collects before it picks its first hits. See
// rankPostponed.
const maxPostponed = 8192

func (x *Index) newSearch(q Query, k int, limit float64) *search {
	s := &search{Query: q, scratch: x.scratch.Get().(*scratch), x: x, k: k, limit: limit, trimAt: k}
	s.target = x.encode(q.Vector)
	s.full = make([]float64, len(q.Vector))
	s.slots = s.slots[:0]
	s.work = 0
	return s
}

// useGraph searches the graph and the vectors that are outside it. It returns false if the caller
// should scan instead, either because a scan is cheaper or because the walk did not produce a
// reliable result.
func (s *search) useGraph() bool {
	x := s.x
	allowed := x.vectors
	if s.Allowed != nil {
		allowed = min(allowed, int(s.Allowed.GetCardinality()))
	}
	// Aim to find twice as many allowed nodes as needed. The more selective the filter, the wider
	// the walk has to be.
	ef := max(cmp.Or(s.EF, x.EFRuntime, defaultEF), max(2*s.k, 10)*x.linked/max(allowed, 1))
	// A walk this wide would cost at least as much as a scan.
	if ef >= min(allowed, x.linked)/scanPerCandidate {
		return false
	}

	found := x.walk(s.scratch, &s.target, ef)
	if len(found) < ef || !s.codesCanResolve(found[ef-1].slot()) || s.endsInDuplicates(found) {
		return false
	}
	offered := 0
	offerIfAllowed := func(slot uint32) bool {
		if n := &x.nodes[slot]; n.live && (s.Allowed == nil || s.Allowed.Contains(n.doc)) {
			s.offer(slot)
			offered++
		}
		return !s.stopped
	}
	for _, c := range found {
		offerIfAllowed(c.slot())
	}
	s.flush()
	if math.IsInf(s.limit, 1) { // found fewer than k documents
		return false
	}
	// The walk cannot reach vectors that are not linked yet, or zero vectors, so compare them
	// directly.
	x.pending.Iterate(offerIfAllowed)
	maxOffered := offered + s.k // zero vectors all tie, so k of them are enough
	x.zeros.Iterate(func(slot uint32) bool { return offerIfAllowed(slot) && offered < maxOffered })
	return true
}

// endsInDuplicates reports whether the farther half of a walk's result consists of duplicates of a
// single vector. If so, the duplicates have displaced candidates that might have led the walk to
// nearer nodes.
func (s *search) endsInDuplicates(found []candidate) bool {
	last := s.x.nodes[found[len(found)-1].slot()].bytes
	return !slices.ContainsFunc(found[len(found)/2:], func(c candidate) bool {
		return !slices.Equal(s.x.nodes[c.slot()].bytes, last)
	})
}

// codesCanResolve reports whether the distance from the query to the node in slot clearly exceeds
// the rounding errors of their codes. If that is not true even for the farthest node of a walk,
// then the walk chose its nodes arbitrarily. This happens when the vectors are very close together,
// such as the coordinates of places in one town.
func (s *search) codesCanResolve(slot uint32) bool {
	c := &s.x.nodes[slot].code
	estimate := s.x.estimate(&s.target, c, i8.DotProduct(s.target.bytes, c.bytes))
	resolution := 2 * (s.target.maxError + c.maxError)
	return s.x.innerProduct || estimate > resolution*resolution
}

// scan offers every vector of every allowed document.
func (s *search) scan() {
	x := s.x
	s.postponing = math.IsInf(s.limit, 1) && s.k < maxPostponed/16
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
		return !s.stopped
	}
	if s.Allowed != nil {
		s.Allowed.Iterate(offerDocument)
		return
	}
	for doc := uint32(0); offerDocument(doc); doc++ {
	}
}

// offer queues slot for comparison with the query.
func (s *search) offer(slot uint32) {
	s.slots = append(s.slots, slot)
	if len(s.slots) == batchSize {
		s.flush()
	}
}

// flush compares the queued slots with the query and re-ranks the ones that might be near enough to
// be in the result.
func (s *search) flush() {
	for i, dot := range s.x.dots(s.scratch, &s.target, s.slots) {
		c := boundedSlot{s.slots[i], s.x.lowerBound(&s.target, &s.x.nodes[s.slots[i]].code, dot)}
		if s.postponing {
			s.postponed = append(s.postponed, c)
		} else if c.bound <= s.limit {
			s.rank(c.slot)
		}
	}
	s.slots = s.slots[:0]
	if len(s.postponed) >= maxPostponed {
		s.rankPostponed()
	}
	s.stopped = s.stopped || !s.Spend(s.work)
	s.work = 0
}

// rankPostponed re-ranks the postponed candidates while loading as few full vectors as possible. It
// splits them into about 2k groups and re-ranks the most promising candidate from each group first.
// This establishes a tight limit, which rules out most of the other candidates.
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
		// Slot 0 is never used, so it marks the candidate as already ranked.
		best.slot = 0
	}
	s.trim()
	for _, c := range s.postponed {
		if c.slot != 0 && c.bound <= s.limit {
			s.rank(c.slot)
		}
	}
	s.postponed = s.postponed[:0]
	s.postponing = false
}

// rank computes the exact distance for the document in slot, and adds the document to the hits if
// it is within the limit.
func (s *search) rank(slot uint32) {
	n := &s.x.nodes[slot]
	if distance := s.distance(n); distance <= s.limit {
		s.hits = append(s.hits, Hit{n.doc, distance})
	}
	if len(s.hits) >= s.trimAt {
		s.trim()
	}
}

// distance returns the exact distance between the query and the document that n belongs to.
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

// trim sorts the hits, removes duplicates and keeps the nearest k. Once there are k hits, it lowers
// the limit to the distance of the last one.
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
