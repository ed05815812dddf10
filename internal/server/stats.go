package server

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Latency of a command in a pipelined batch is the server's time for the whole batch, divided by the number
// of commands. If a command is answered later than its batch, it is the time until its reply is ready. If the reply
// waits for a sync of the log, that time is added (lateCalls).

// stats holds the server's counters. It is safe for concurrent use.
type stats struct {
	startedAt    time.Time
	accepted     atomic.Uint64
	connections  [Protocols]atomic.Int64
	closed       [CloseReasons]atomic.Uint64
	bytesIn      atomic.Uint64
	bytesOut     atomic.Uint64
	authFailures atomic.Uint64
	hits, misses atomic.Uint64
	commands     []callStats // index: Spec.ID
	native       [256]callStats
	errorCodes   errorCodes
}

func (st *stats) init(now time.Time) {
	st.startedAt = now
	st.commands = make([]callStats, command.MaxID()+1)
}

// CommandStats holds the statistics of one command.
type CommandStats struct {
	Name    string   `json:"name"`
	Calls   uint64   `json:"calls"`
	Errors  uint64   `json:"errors"`
	Seconds float64  `json:"seconds"` // sum of all calls
	Buckets []uint64 `json:"buckets"` // number of calls per bucket, not cumulative; see LatencyBounds
}

// Stats holds the server's statistics for INFO, the admin API and metrics.
type Stats struct {
	StartedAt    time.Time         `json:"started_at"`
	Addr         string            `json:"addr"`
	Connections  map[string]int64  `json:"connections"` // by protocol
	Accepted     uint64            `json:"accepted"`
	Closed       map[string]uint64 `json:"closed"` // by reason
	BytesIn      uint64            `json:"bytes_in"`
	BytesOut     uint64            `json:"bytes_out"`
	OutputHeld   int64             `json:"output_held_bytes"`
	InFlight     int64             `json:"in_flight"`
	Blocked      int64             `json:"blocked_clients"`
	Watching     int64             `json:"watching"`        // requests that wait for changes of keys
	ChangesSent  uint64            `json:"watch_changes"`   // to them
	Compacted    uint64            `json:"watch_compacted"` // requests whose changes were not known any more
	AuthFailures uint64            `json:"auth_failures"`
	Slow         uint64            `json:"slow"` // commands that took 100 ms or more
	Hits         uint64            `json:"hits"`
	Misses       uint64            `json:"misses"`
	Calls        uint64            `json:"calls"`
	Commands     []CommandStats    `json:"commands"` // only commands that were called
}

// Stats returns the server's statistics.
func (s *Server) Stats() Stats {
	st := &s.stats
	out := Stats{
		StartedAt: st.startedAt, Addr: s.addr.String(), Accepted: st.accepted.Load(),
		Connections: map[string]int64{}, Closed: map[string]uint64{},
		BytesIn: st.bytesIn.Load(), BytesOut: st.bytesOut.Load(), OutputHeld: s.unsent.Load(), InFlight: s.inFlight.Load() - s.blockedClients.Load() - s.follows.waiting.Load(), Blocked: s.blockedClients.Load(),
		Watching: s.follows.waiting.Load(), ChangesSent: s.follows.sent.Load(), Compacted: s.follows.gone.Load(),
		AuthFailures: st.authFailures.Load(), Hits: st.hits.Load(), Misses: st.misses.Load(),
	}
	out.Slow = s.slow.count()
	for p := range st.connections {
		out.Connections[Protocol(p).String()] = st.connections[p].Load()
	}
	for r := ClosedByPeer; r < CloseReasons; r++ {
		out.Closed[r.String()] = st.closed[r].Load()
	}
	for id := range st.commands {
		out.add(command.ByID(uint16(id)).FullName(), &st.commands[id])
	}
	for op := range st.native {
		out.add("native."+wire.Op(op).Name(), &st.native[op])
	}
	return out
}

func (out *Stats) add(name string, c *callStats) {
	f, called := c.Figures()
	if !called {
		return
	}
	out.Calls += f.Calls
	out.Commands = append(out.Commands, CommandStats{Name: name, Calls: f.Calls, Errors: f.Errors, Seconds: f.Spent.Seconds(), Buckets: f.Buckets})
}

// reset clears the counters that CONFIG RESETSTAT clears.
func (st *stats) reset() {
	st.errorCodes.reset()
	st.hits.Store(0)
	st.misses.Store(0)
	for i := range st.commands {
		st.commands[i].Reset()
	}
	for i := range st.native {
		st.native[i].Reset()
	}
}

// batchTimer counts the commands of one pipelined batch and measures the time of the whole batch. Updating
// shared counters and reading the clock for every command would cost as much as the command.
type batchTimer struct {
	began   time.Time // zero between batches
	runs    [batchRuns]batchRun
	n       int
	calls   uint64
	hits    uint64
	misses  uint64
	lastRun *batchRun
}

// batchRun counts one command in a batch.
type batchRun struct {
	stats         *callStats
	calls, errors uint64
	late          bool // native protocol: a reply waits for the log
}

const batchRuns = 8 // number of different commands in a batch before the counters are written

func (b *batchTimer) begin() {
	b.began = time.Now()
}

// arrival returns when the present request has arrived: at the start of its batch, or now if it is not part of one.
func (b *batchTimer) arrival() time.Time {
	if b.began.IsZero() {
		return time.Now()
	}
	return b.began
}

// count counts one call of a command.
func (b *batchTimer) count(st *callStats) {
	b.calls++
	if b.lastRun != nil && b.lastRun.stats == st {
		b.lastRun.calls++
		return
	}
	b.find(st).calls++
}

func (b *batchTimer) find(st *callStats) *batchRun {
	for i := range b.runs[:b.n] {
		if b.runs[i].stats == st {
			b.lastRun = &b.runs[i]
			return b.lastRun
		}
	}
	if b.n == batchRuns {
		b.flush(time.Since(b.began) / time.Duration(max(b.calls, 1)))
	}
	b.runs[b.n] = batchRun{stats: st}
	b.lastRun = &b.runs[b.n]
	b.n++
	return b.lastRun
}

func (b *batchTimer) flush(each time.Duration) {
	bucket := latencyBucket(each)
	for i := range b.runs[:b.n] {
		r := &b.runs[i]
		if r.calls > 0 {
			r.stats.Add(r.calls, each, bucket)
		}
		if r.errors > 0 {
			r.stats.Fail(r.errors)
		}
	}
	b.n, b.lastRun = 0, nil
}

// end adds the session's batch to the server's counters.
func (b *batchTimer) end(ses *Session) {
	if b.n > 0 {
		took := time.Since(b.began)
		ses.postpone(b.runs[:b.n], took/time.Duration(max(b.calls, 1)))
		if took > slowAfter || took > ses.srv.slowLimit() || ses.srv.tracer != nil {
			ses.noteBatch(b.runs[:b.n], took)
		}
		b.flush(took / time.Duration(max(b.calls, 1)))
	}
	b.calls, b.began = 0, time.Time{}
	b.endReads(ses.counts)
}

// endReads adds the numbers of found and missing keys to the server's counters.
func (b *batchTimer) endReads(st *stats) {
	if b.hits > 0 {
		st.hits.Add(b.hits)
	}
	if b.misses > 0 {
		st.misses.Add(b.misses)
	}
	b.hits, b.misses = 0, 0
}

// callStats holds the counters of a command or operation. It is safe for concurrent use.
type callStats struct {
	calls, errors, nanos atomic.Uint64
	buckets              [latencyBuckets]atomic.Uint64
}

// Observe counts one call. took is the time from its arrival to its reply.
func (c *callStats) Observe(took time.Duration, failed bool) {
	c.Add(1, took, latencyBucket(took))
	if failed {
		c.Fail(1)
	}
}

// Add counts several calls with the same duration. bucket is latencyBucket(each).
func (c *callStats) Add(calls uint64, each time.Duration, bucket int) {
	c.calls.Add(calls)
	c.nanos.Add(calls * uint64(max(each, 0)))
	c.buckets[bucket].Add(calls)
}

// Fail counts errors of calls that are counted separately, and of refused requests.
func (c *callStats) Fail(errors uint64) { c.errors.Add(errors) }

// Reset sets all counters to zero.
func (c *callStats) Reset() {
	c.calls.Store(0)
	c.errors.Store(0)
	c.nanos.Store(0)
	for i := range c.buckets {
		c.buckets[i].Store(0)
	}
}

// callFigures is a copy of the counters.
type callFigures struct {
	Calls, Errors uint64
	Spent         time.Duration // sum of all calls
	Buckets       []uint64      // number of calls per bucket, not cumulative; see LatencyBounds
}

// callFigures returns a copy of the counters. called is false if all of them are zero.
func (c *callStats) Figures() (f callFigures, called bool) {
	f = callFigures{Calls: c.calls.Load(), Errors: c.errors.Load(), Spent: time.Duration(c.nanos.Load())}
	if f.Calls == 0 && f.Errors == 0 {
		return f, false
	}
	f.Buckets = make([]uint64, latencyBuckets)
	for i := range f.Buckets {
		f.Buckets[i] = c.buckets[i].Load()
	}
	return f, true
}

// Count returns the number of calls.
func (c *callStats) Count() uint64 { return c.calls.Load() }

// latencyBuckets is the number of buckets in a latency histogram. Their upper limits are powers of four
// from 1 µs to about 4 s, and infinity.
const latencyBuckets = 13

// latencyBucket returns the bucket of a duration.
func latencyBucket(d time.Duration) int {
	bound := time.Microsecond
	for i := range latencyBuckets - 1 {
		if d <= bound {
			return i
		}
		bound *= 4
	}
	return latencyBuckets - 1
}

// LatencyBounds returns the upper limits of all buckets except the last, in seconds.
func LatencyBounds() []float64 {
	bounds := make([]float64, latencyBuckets-1)
	bound := time.Microsecond
	for i := range bounds {
		bounds[i] = bound.Seconds()
		bound *= 4
	}
	return bounds
}
