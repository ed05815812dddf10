package crosspartition

import (
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/keysample"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

const (
	// bucketSlots is the number of slots per histogram bucket, and therefore the resolution of
	// Borders.
	bucketSlots = 16
	buckets     = ring.Slots / bucketSlots

	// The first exactSamples requests in each period are all recorded, so that even a nearly idle
	// application is noticed. After that, about one request in meanSkip is sampled.
	exactSamples = 256
	meanSkip     = 64

	// maxWide is the maximum number of multi-bucket requests that are stored individually in one
	// period.
	maxWide = 512

	// A request is weighted as one request per bulkKeys keys. A large MSET amortizes the cost of
	// two-phase commit over its keys, so a bulk load should not prevent a split.
	bulkKeys = 32
)

// Span records the lowest and highest slot that a request uses, as the half-open range [first,
// end). The zero value is an empty span.
type Span struct{ first, end uint16 }

// Add extends the span to include slot.
func (s *Span) Add(slot uint16) {
	if s.end == 0 || slot < s.first {
		s.first = slot
	}
	s.end = max(s.end, slot+1)
}

// Weight returns the number of requests that a single request with the given number of keys counts
// as.
func Weight(keys int) int { return max(1, keys/bulkKeys) }

// SlowRequest is the execution time from which a request should be recorded even if it was not
// sampled. Such requests may be too rare for a sample to estimate their total time.
const SlowRequest = time.Millisecond

// Load is a number of requests and the time that their leader spent executing them.
type Load struct {
	Requests int64
	Time     time.Duration
}

func (l Load) plus(o Load) Load  { return Load{l.Requests + o.Requests, l.Time + o.Time} }
func (l Load) minus(o Load) Load { return Load{l.Requests - o.Requests, l.Time - o.Time} }

// Borders estimates how many of a node's recent requests would become cross-partition requests if a
// range of slots were split at a given slot, called the border. Such requests need two-phase
// commit, so a split that creates many of them would slow the application down.
//
// Callers pass a sample of their requests to Record, and query the result through Window. Borders
// keeps a histogram for each period of the last minute, using at most 230 KiB. It is safe for
// concurrent use.
type Borders struct {
	period time.Duration // length of one period

	mu sync.Mutex
	// periods is a ring buffer indexed by period number. An element is nil until it has recorded a
	// request. Guarded by mu.
	periods  [Minute + 1]*histogram
	rngState uint64 // random number generator state; guarded by mu
}

// histogram counts the requests of one period by slot bucket.
type histogram struct {
	number  int64 // period number
	samples int
	narrow  [buckets]Load  // requests whose keys all fall into one bucket
	wide    []wideRequests // requests that span several buckets
}

// wideRequests represents requests whose keys span several buckets. Both ends of the span are
// stored, because a later split may put them into different partitions.
type wideRequests struct {
	first, last uint16 // bucket numbers
	count       int64
	weighted    Load
}

// NewBorders returns a Borders with the given period length. The times passed to its methods may be
// measured from any fixed starting point, but must never decrease.
func NewBorders(period time.Duration) *Borders { return &Borders{period: period} }

// Record counts a request that c selected, and restarts c. The sample also stands for the requests
// that c skipped before it.
func (b *Borders) Record(now time.Duration, c *keysample.Countdown, span Span, load Load) {
	if span.end == 0 {
		return
	}
	number := int64(now / b.period)
	first := span.first / bucketSlots
	last := (span.end - 1) / bucketSlots
	count := c.Weight()
	weighted := Load{count * load.Requests, time.Duration(count) * load.Time}

	b.mu.Lock()
	defer b.mu.Unlock()
	h := b.periods[number%int64(len(b.periods))]
	if h == nil || h.number != number {
		h = &histogram{number: number}
		b.periods[number%int64(len(b.periods))] = h
	}
	if first == last {
		h.narrow[first] = h.narrow[first].plus(weighted)
	} else {
		b.addWide(h, wideRequests{first, last, count, weighted})
	}
	h.samples++
	c.SkipRequests(0)
	if h.samples >= exactSamples {
		// Skip a random number of requests, so that sampling cannot fall into step with a periodic
		// access pattern.
		c.SkipRequests(b.randN(2*meanSkip - 1))
	}
}

// randN returns a pseudorandom number in [0, n). b.mu must be held.
func (b *Borders) randN(n int64) int64 {
	b.rngState = b.rngState*6364136223846793005 + 1442695040888963407 // Knuth's MMIX generator
	// Use the top 31 bits, because the low bits of such a generator are not very random.
	return int64(b.rngState>>33) % n
}

// addWide adds r to h. If h is full, r is merged into a randomly chosen element. The merged element
// takes the span of one of the two, with a probability proportional to its count. This weighted
// sampling keeps the estimates unbiased. b.mu must be held.
func (b *Borders) addWide(h *histogram, r wideRequests) {
	if len(h.wide) < maxWide {
		h.wide = append(h.wide, r)
		return
	}
	merged := &h.wide[b.randN(maxWide)]
	merged.count += r.count
	merged.weighted = merged.weighted.plus(r.weighted)
	if b.randN(merged.count) < r.count {
		merged.first = r.first
		merged.last = r.last
	}
}

// A Window summarizes the requests of the current period and some preceding periods.
type Window struct {
	Length time.Duration
	narrow []Load // prefix sums over the buckets; nil if there were no requests
	wide   []wideRequests
}

// Window returns a summary of the current period and the given number of preceding periods, which
// must not exceed Minute.
func (b *Borders) Window(now time.Duration, periods int) Window {
	w := Window{Length: time.Duration(periods)*b.period + now%b.period}
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, h := range b.periods {
		if h == nil || h.number < int64(now/b.period)-int64(periods) {
			continue
		}
		if w.narrow == nil {
			w.narrow = make([]Load, buckets+1)
		}
		var sum Load
		for i, load := range h.narrow {
			sum = sum.plus(load)
			w.narrow[i+1] = w.narrow[i+1].plus(sum)
		}
		w.wide = append(w.wide, h.wide...)
	}
	return w
}

// Within estimates the effect of splitting the slot range [first, last] at slot at. It returns the
// requests that fall entirely within the range (all), those of them that use only slots from at
// onward (upper), and those that use slots on both sides of the border (across).
//
// For example, suppose that four requests used the slots {100}, {5000}, {100, 5000} and {100,
// 9000}. Within(0, 4096, 8191) then returns all = 3, upper = 1 and across = 1.
//
// Requests recorded before an earlier split may also have keys outside the range, like the fourth
// one. They are excluded, because they need two-phase commit with or without the new border.
func (w Window) Within(first, at, last uint16) (all, upper, across Load) {
	if w.narrow == nil {
		return all, upper, across
	}
	from := first / bucketSlots
	end := (last + 1) / bucketSlots
	border := at / bucketSlots
	all = w.narrow[end].minus(w.narrow[from])
	upper = w.narrow[end].minus(w.narrow[border])
	for _, r := range w.wide {
		if r.first < from || r.last >= end {
			continue
		}
		all = all.plus(r.weighted)
		if r.first >= border {
			upper = upper.plus(r.weighted)
		} else if r.last >= border {
			// Crossing requests are not weighted, because each needs one two-phase commit however
			// many keys it has. A sample with a weight of zero only adds time.
			across = across.plus(Load{min(r.count, r.weighted.Requests), r.weighted.Time})
		}
	}
	return all, upper, across
}
