package metrics

import (
	"bytes"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Counters holds a server's connection, traffic and command counters. It is safe for concurrent use
// after Init.
type Counters struct {
	StartedAt    time.Time
	Accepted     atomic.Uint64
	Connections  [Protocols]atomic.Int64 // currently open
	Closed       [CloseReasons]atomic.Uint64
	AuthFailures atomic.Uint64
	AuthLockouts atomic.Uint64
	ErrorCodes   ErrorCodes

	commands []*commandErrors // the commands, followed by the native operations

	mu    sync.Mutex
	loops []*LoopCounters // guarded by mu; only appended to
}

// LoopCounters holds the counters that every request updates. Each event loop has its own, so that
// the loops do not compete for their cache lines. It is safe for concurrent use.
type LoopCounters struct {
	*Counters
	Commands []Calls // indexed by Spec.ID
	Native   []Calls // indexed by wire.Op
	calls    []Calls // both of the above, in the order of Counters.commands

	BytesIn, BytesOut atomic.Uint64
	Hits, Misses      atomic.Uint64 // keys that reads did and did not find
	InFlight          atomic.Int64  // requests whose replies are not in an output buffer yet

	_ [128]byte // separates the counters from those of the next loop
}

const nativeOps = 256

// Init sets the start time, and names every command in table and every native operation.
func (c *Counters) Init(table *command.Table, now time.Time) {
	c.StartedAt = now
	for id := range table.MaxID() + 1 {
		c.commands = append(c.commands, &commandErrors{name: table.ByID(uint16(id)).FullName()})
	}
	for op := range nativeOps {
		c.commands = append(c.commands, &commandErrors{name: "native." + wire.Op(op).Name()})
	}
}

// Loop returns the counters of the event loop with the given number.
func (c *Counters) Loop(number int) *LoopCounters {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.loops) <= number {
		calls := make([]Calls, len(c.commands))
		for i := range calls {
			calls[i].command = c.commands[i]
		}
		n := len(calls) - nativeOps
		loop := &LoopCounters{Counters: c, Commands: calls[:n], Native: calls[n:], calls: calls}
		c.loops = append(c.loops, loop)
	}
	return c.loops[number]
}

func (c *Counters) allLoops() []*LoopCounters {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.loops
}

// InFlight returns the number of requests whose replies are not in an output buffer yet.
func (c *Counters) InFlight() (n int64) {
	for _, l := range c.allLoops() {
		n += l.InFlight.Load()
	}
	return n
}

// Stats holds the server's statistics for INFO, the admin API and metrics.
type Stats struct {
	stats.Server
	StartedAt time.Time
	Addr      string
	Calls     uint64
	Commands  []stats.Command // omits commands that were never called
	Indexes   []stats.SearchIndex
}

// Stats returns a snapshot of the counters. The caller must fill in the fields that Counters does
// not track.
func (c *Counters) Stats() Stats {
	out := Stats{StartedAt: c.StartedAt, Server: stats.Server{
		Accepted: c.Accepted.Load(), AuthFailures: c.AuthFailures.Load(), AuthLockouts: c.AuthLockouts.Load(),
		Connections: map[string]int64{}, Closed: map[string]uint64{},
	}}
	loops := c.allLoops()
	for _, l := range loops {
		out.ReceivedBytes += l.BytesIn.Load()
		out.SentBytes += l.BytesOut.Load()
		out.Hits += l.Hits.Load()
		out.Misses += l.Misses.Load()
	}
	for p := range Protocols {
		out.Connections[p.String()] = c.Connections[p].Load()
	}
	for r := ClosedByPeer; r < CloseReasons; r++ {
		out.Closed[r.String()] = c.Closed[r].Load()
	}
	for i := range c.commands {
		var st stats.Command
		for _, l := range loops {
			l.calls[i].addTo(&st)
		}
		if st.Name != "" {
			out.Calls += st.Calls
			out.Commands = append(out.Commands, st)
		}
	}
	return out
}

// Reset clears the counters covered by CONFIG RESETSTAT.
func (c *Counters) Reset() {
	c.ErrorCodes.reset()
	for _, command := range c.commands {
		command.reset()
	}
	for _, l := range c.allLoops() {
		l.Hits.Store(0)
		l.Misses.Store(0)
		for i := range l.calls {
			l.calls[i].reset()
		}
	}
}

// Rates holds the recent command and network throughput, as shown by INFO.
type Rates struct {
	at             time.Time
	calls, in, out uint64

	Calls, KBIn, KBOut atomic.Int64 // per second
}

// rateInterval is the minimum interval over which a rate is measured.
const rateInterval = time.Second

// Update recomputes the rates from the change in c since the previous measurement. It does nothing
// if that measurement is more recent than rateInterval. Update must not be called concurrently.
func (r *Rates) Update(c *Counters) {
	now := time.Now()
	seconds := now.Sub(r.at).Seconds()
	if seconds < rateInterval.Seconds() {
		return
	}
	var calls, in, out uint64
	for _, l := range c.allLoops() {
		in += l.BytesIn.Load()
		out += l.BytesOut.Load()
		for i := range l.calls {
			calls += l.calls[i].calls.Load()
		}
	}
	if !r.at.IsZero() && calls >= r.calls { // the count drops after CONFIG RESETSTAT
		r.Calls.Store(int64(float64(calls-r.calls) / seconds))
		r.KBIn.Store(int64(float64(in-r.in) / 1024 / seconds))
		r.KBOut.Store(int64(float64(out-r.out) / 1024 / seconds))
	}
	r.at = now
	r.calls = calls
	r.in = in
	r.out = out
}

// ErrorCodes counts the error replies to Redis commands, grouped by error code (the first word of
// the reply), for INFO errorstats. It is safe for concurrent use.
type ErrorCodes struct {
	mu     sync.Mutex
	counts map[string]*uint64 // guarded by mu
}

// Scripts can return arbitrary error codes, so the number and length of tracked codes are limited.
const (
	maxErrorCodes   = 128
	maxErrorCodeLen = 32
)

// Count records an error reply, which must include its leading minus sign. A reply without a
// recognizable code is counted as ERR.
func (e *ErrorCodes) Count(reply []byte) {
	code := []byte("ERR")
	// The code is the first word, provided that it ends with a space and not with a colon or the
	// end of the line. For example, "-WRONGTYPE Operation..." has the code WRONGTYPE.
	if end := bytes.IndexAny(reply[:min(len(reply), maxErrorCodeLen)], " :\r"); end > 1 && reply[end] == ' ' {
		code = reply[1:end]
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	n := e.counts[string(code)]
	if n == nil {
		if len(e.counts) == maxErrorCodes {
			return
		}
		n = new(uint64)
		if e.counts == nil {
			e.counts = map[string]*uint64{}
		}
		e.counts[string(code)] = n
	}
	*n++
}

func (e *ErrorCodes) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.counts = nil
}

// Counts returns the number of replies for each code.
func (e *ErrorCodes) Counts() map[string]uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	counts := make(map[string]uint64, len(e.counts))
	for code, n := range e.counts {
		counts[code] = *n
	}
	return counts
}
