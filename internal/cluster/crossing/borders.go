package crossing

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

// Borders estimates, for any slot, how many of a node's recent requests a border at that slot would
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
	// requests counts by the lowest slot. enters and leaves count the requests with keys in several
	// buckets, by the lowest and by the highest slot.
	requests, enters, leaves [buckets]int64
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
	first, last := span.first/bucketSlots, (span.end-1)/bucketSlots
	count := int64(s.skipped) + 1

	b.mu.Lock()
	defer b.mu.Unlock()
	h := b.periods[number%int64(len(b.periods))]
	if h == nil || h.number != number {
		h = &histogram{number: number}
		b.periods[number%int64(len(b.periods))] = h
	}
	h.requests[first] += count * int64(weight)
	if first != last {
		h.enters[first] += count
		h.leaves[last] += count
	}
	h.samples++
	*s = Sampler{}
	if h.samples >= exactSamples {
		// The distances vary, so that the samples do not follow a rhythm of the client.
		b.draws = b.draws*6364136223846793005 + 1442695040888963407 // Knuth's MMIX generator
		s.skipped = uint32(b.draws>>33) % (2*meanSkip - 1)
		s.left = s.skipped
	}
}

// Window has the requests of the present period and of some before it.
type Window struct {
	Length time.Duration
	// Sums over the buckets below the index; nil: no request.
	requests, crossing []int64
}

// Window returns the requests of the present period and of so many before it, at most Minute.
func (b *Borders) Window(now time.Duration, periods int) Window {
	w := Window{Length: time.Duration(periods)*b.length + now%b.length}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, h := range b.periods {
		if h == nil || h.number < int64(now/b.length)-int64(periods) {
			continue
		}
		if w.requests == nil {
			w.requests, w.crossing = make([]int64, buckets+1), make([]int64, buckets+1)
		}
		var requests, crossing int64
		for i := range buckets {
			requests += h.requests[i]
			crossing += h.enters[i] - h.leaves[i]
			w.requests[i+1] += requests
			w.crossing[i+1] += crossing
		}
	}
	return w
}

// Requests returns the number of requests whose lowest slot is from first to last.
func (w Window) Requests(first, last uint16) int64 {
	if w.requests == nil {
		return 0
	}
	return w.requests[(last+1)/bucketSlots] - w.requests[first/bucketSlots]
}

// Crossing returns the number of requests with a slot below at, and another one from at on.
func (w Window) Crossing(at uint16) int64 {
	if w.crossing == nil {
		return 0
	}
	return w.crossing[at/bucketSlots]
}
