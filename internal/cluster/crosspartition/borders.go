package crosspartition

import (
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

const (
	// bucketSlots is the precision of Borders.
	bucketSlots = 16
	buckets     = ring.Slots / bucketSlots

	// exactSamples is the number of requests in each period that are all counted, so that a nearly idle
	// program is seen, too. After them, one in about meanSkip is.
	exactSamples = 256
	meanSkip     = 64

	// maxWide is the number of requests with keys in several buckets that a period keeps apart.
	maxWide = 512

	// bulkKeys is the number of keys that count as one further request. A large MSET shares the price of
	// a two-phase commit among its keys, so a bulk load is no reason against a split.
	bulkKeys = 32
)

// Span is the lowest and the highest slot of a request. The zero value has no slot.
type Span struct{ first, end uint16 }

// Add adds the slot of a key.
func (s *Span) Add(slot uint16) {
	if s.end == 0 || slot < s.first {
		s.first = slot
	}
	s.end = max(s.end, slot+1)
}

// Weight returns how many requests one request with so many keys counts for.
func Weight(keys int) int { return max(1, keys/bulkKeys) }

// Sampler chooses the requests that one goroutine reports to Borders. The zero value chooses the next one.
type Sampler struct{ left, skipped uint32 }

// Due is called for each request, and reports whether Borders.Note must be called for it.
func (s *Sampler) Due() bool {
	if s.left == 0 {
		return true
	}
	s.left--
	return false
}

// Borders estimates, for any range of slots, how many of a node's recent requests within it a new border would
// divide. It remembers Minute periods, in at most 170 KiB. It is safe for concurrent use.
type Borders struct {
	length time.Duration // of a period

	mu      sync.Mutex
	periods [Minute + 1]*histogram // guarded by mu; by number of the period, modulo; nil: no request
	draws   uint64                 // guarded by mu
}

// histogram has the requests of one period, by bucket.
type histogram struct {
	number  int64 // of the period
	samples int
	narrow  [buckets]int64 // the requests whose keys are in one bucket
	wide    []wideRequests // the others
}

// wideRequests are requests with keys in several buckets. Both ends are kept, because a later split may
// put them into different partitions.
type wideRequests struct {
	first, last     uint16 // buckets
	count, weighted int64
}

// NewBorders returns a Borders whose periods have this length. The times of its methods are
// measured from any fixed moment, and never go back.
func NewBorders(period time.Duration) *Borders { return &Borders{length: period} }

// Note counts a request that s has chosen, and those that s has skipped before it.
func (b *Borders) Note(now time.Duration, s *Sampler, span Span, weight int) {
	if span.end == 0 {
		return
	}
	number := int64(now / b.length)
	first := span.first / bucketSlots
	last := (span.end - 1) / bucketSlots
	count := int64(s.skipped) + 1

	b.mu.Lock()
	defer b.mu.Unlock()
	h := b.periods[number%int64(len(b.periods))]
	if h == nil || h.number != number {
		h = &histogram{number: number}
		b.periods[number%int64(len(b.periods))] = h
	}
	if first == last {
		h.narrow[first] += count * int64(weight)
	} else {
		b.addWide(h, wideRequests{first, last, count, count * int64(weight)})
	}
	h.samples++
	*s = Sampler{}
	if h.samples >= exactSamples {
		// The distances vary, so that the samples do not follow a rhythm of the client.
		s.skipped = uint32(b.draw(2*meanSkip - 1))
		s.left = s.skipped
	}
}

// draw returns a random number below n. It needs mu.
func (b *Borders) draw(n int64) int64 {
	b.draws = b.draws*6364136223846793005 + 1442695040888963407 // Knuth's MMIX generator
	return int64(b.draws>>33) % n
}

// addWide adds r to h. If h is full, it joins r with a random element. The sum gets the buckets of one of the two,
// with a probability that is its share of the count (weighted sampling), so the estimates have no bias. It needs mu.
func (b *Borders) addWide(h *histogram, r wideRequests) {
	if len(h.wide) < maxWide {
		h.wide = append(h.wide, r)
		return
	}
	sum := &h.wide[b.draw(maxWide)]
	sum.count += r.count
	sum.weighted += r.weighted
	if b.draw(sum.count) < r.count {
		sum.first = r.first
		sum.last = r.last
	}
}

// Window has the requests of the current period and of some before it.
type Window struct {
	Length time.Duration
	narrow []int64 // sums over the buckets below the index; nil: no request
	wide   []wideRequests
}

// Window returns the requests of the current period and of so many before it, at most Minute.
func (b *Borders) Window(now time.Duration, periods int) Window {
	w := Window{Length: time.Duration(periods)*b.length + now%b.length}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, h := range b.periods {
		if h == nil || h.number < int64(now/b.length)-int64(periods) {
			continue
		}
		if w.narrow == nil {
			w.narrow = make([]int64, buckets+1)
		}
		var sum int64
		for i, requests := range h.narrow {
			sum += requests
			w.narrow[i+1] += sum
		}
		w.wide = append(w.wide, h.wide...)
	}
	return w
}

// Within counts the requests whose slots are all from first to last. upper are those with no slot below
// the border at, and across those with slots on both sides of it. A request from before a split that
// has keys outside the range is left out: it needs the coordinator with or without the new border.
func (w Window) Within(first, at, last uint16) (all, upper, across int64) {
	if w.narrow == nil {
		return 0, 0, 0
	}
	from := first / bucketSlots
	end := (last + 1) / bucketSlots
	border := at / bucketSlots
	all = w.narrow[end] - w.narrow[from]
	upper = w.narrow[end] - w.narrow[border]
	for _, r := range w.wide {
		if r.first < from || r.last >= end {
			continue
		}
		all += r.weighted
		if r.first >= border {
			upper += r.weighted
		} else if r.last >= border {
			across += r.count
		}
	}
	return all, upper, across
}
