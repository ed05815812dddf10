package metrics

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

// Calls holds the call count, error count and latency histogram for one Redis command or native
// operation on one event loop. It is safe for concurrent use.
type Calls struct {
	command              *commandErrors // shared by all loops
	calls, errors, nanos atomic.Uint64
	untimed              atomic.Uint64 // calls without a measured latency
	buckets              [latencyBuckets]atomic.Uint64

	// Usage counts only the calls from this server's own clients, and only while package top measures.
	Usage Usage
}

// Observe records one call. latency is the time between the request's arrival and its reply.
func (c *Calls) Observe(latency time.Duration, failed bool) {
	c.Add(1, latency)
	if failed {
		c.Fail(1)
	}
}

// Add records several calls that all have the same latency. If latency is zero, the calls are
// counted as untimed.
func (c *Calls) Add(calls uint64, latency time.Duration) {
	c.calls.Add(calls)
	if latency == 0 {
		c.untimed.Add(calls)
		return
	}
	// A negative latency, from a clock that went backward, must not reduce the total.
	c.nanos.Add(calls * uint64(max(latency, 0)))
	c.buckets[latencyBucket(latency)].Add(calls)
}

// Fail adds to the error count without adding to the call count. It is used for calls that are
// counted separately, and for requests that were rejected before execution.
func (c *Calls) Fail(errors uint64) { c.errors.Add(errors) }

func (c *Calls) reset() {
	c.calls.Store(0)
	c.errors.Store(0)
	c.nanos.Store(0)
	c.untimed.Store(0)
	for i := range c.buckets {
		c.buckets[i].Store(0)
	}
}

// Name returns the name of the command, such as "get", "config|set" or "native.PUT".
func (c *Calls) Name() string { return c.command.name }

// addTo adds the counters to st. It leaves st unchanged if there have been no calls and no errors.
func (c *Calls) addTo(st *stats.Command) {
	calls := c.calls.Load()
	errors := c.errors.Load()
	if calls == 0 && errors == 0 {
		return
	}
	if st.Name == "" {
		st.Name = c.Name()
		st.Latency = stats.Histogram{BoundsSeconds: LatencyBounds(), Counts: make([]uint64, latencyBuckets)}
	}
	st.Calls += calls
	st.Errors += errors
	st.Latency.SumSeconds += time.Duration(c.nanos.Load()).Seconds()
	for i := range latencyBuckets {
		st.Latency.Counts[i] += c.buckets[i].Load()
	}
	// The exported metric for the number of calls is the histogram's total, so it must include the
	// untimed calls.
	untimed := c.untimed.Load()
	st.Untimed += untimed
	st.Latency.Counts[0] += untimed
}

// latencyBuckets is the number of buckets in a latency histogram. The upper bounds grow by a factor
// of four from 1 µs to about 4 s, and the last bucket is unbounded.
const latencyBuckets = 13

// latencyBucket returns the index of the histogram bucket that d falls into.
func latencyBucket(d time.Duration) (bucket int) {
	// The upper bound of bucket i is 4^i microseconds.
	for bucket < latencyBuckets-1 && d > time.Microsecond<<(2*bucket) {
		bucket++
	}
	return bucket
}

// LatencyBounds returns the upper bounds, in seconds, of all buckets except the last.
func LatencyBounds() (bounds []float64) {
	for i := range latencyBuckets - 1 {
		bounds = append(bounds, (time.Microsecond << (2 * i)).Seconds())
	}
	return bounds
}
