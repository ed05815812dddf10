package metrics

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// Calls holds the counters of a command or operation. It is safe for concurrent use.
type Calls struct {
	name                 string
	calls, errors, nanos atomic.Uint64
	untimed              atomic.Uint64 // calls that are in no bucket
	buckets              [latencyBuckets]atomic.Uint64
	texts                errorTexts
}

// Observe counts one call. took is the time from its arrival to its reply.
func (c *Calls) Observe(took time.Duration, failed bool) {
	c.Add(1, took)
	if failed {
		c.Fail(1)
	}
}

// Add counts several calls with the same duration; 0: they were not timed.
func (c *Calls) Add(calls uint64, each time.Duration) {
	c.calls.Add(calls)
	if each == 0 {
		c.untimed.Add(calls)
		return
	}
	c.nanos.Add(calls * uint64(max(each, 0)))
	c.buckets[latencyBucket(each)].Add(calls)
}

// Fail counts errors of calls that are counted separately, and of refused requests.
func (c *Calls) Fail(errors uint64) { c.errors.Add(errors) }

// Reset sets all counters to zero.
func (c *Calls) Reset() {
	c.calls.Store(0)
	c.errors.Store(0)
	c.nanos.Store(0)
	c.untimed.Store(0)
	c.texts.reset()
	for i := range c.buckets {
		c.buckets[i].Store(0)
	}
}

// Name returns the name of the command, such as "get", "config|set" or "native.PUT".
func (c *Calls) Name() string { return c.name }

// Stats returns a copy of the counters. called is false if all of them are zero.
func (c *Calls) Stats() (st stats.Command, called bool) {
	st = stats.Command{Name: c.name, Calls: c.calls.Load(), Errors: c.errors.Load()}
	if st.Calls == 0 && st.Errors == 0 {
		return st, false
	}
	st.Latency.BoundsSeconds = LatencyBounds()
	st.Latency.SumSeconds = time.Duration(c.nanos.Load()).Seconds()
	for i := range latencyBuckets {
		st.Latency.Counts = append(st.Latency.Counts, c.buckets[i].Load())
	}
	st.Untimed = c.untimed.Load()
	st.Latency.Counts[0] += st.Untimed // the histogram is also the metric for the number of calls
	return st, true
}

// latencyBuckets is the number of buckets in a latency histogram. Their upper limits are powers of four
// from 1 µs to about 4 s, and infinity.
const latencyBuckets = 13

// latencyBucket returns the bucket of a duration.
func latencyBucket(d time.Duration) (bucket int) {
	for bucket < latencyBuckets-1 && d > time.Microsecond<<(2*bucket) {
		bucket++
	}
	return bucket
}

// LatencyBounds returns the upper limits of all buckets except the last, in seconds.
func LatencyBounds() (bounds []float64) {
	for i := range latencyBuckets - 1 {
		bounds = append(bounds, (time.Microsecond << (2 * i)).Seconds())
	}
	return bounds
}
