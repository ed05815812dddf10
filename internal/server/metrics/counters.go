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
	BytesIn      atomic.Uint64
	BytesOut     atomic.Uint64
	AuthFailures atomic.Uint64
	AuthLockouts atomic.Uint64
	Hits, Misses atomic.Uint64 // keys that reads did and did not find
	Commands     []Calls       // indexed by Spec.ID
	Native       [256]Calls    // indexed by wire.Op
	ErrorCodes   ErrorCodes
}

// Init sets the start time and creates the counters for every command in table and every native
// operation.
func (c *Counters) Init(table *command.Table, now time.Time) {
	c.StartedAt = now
	c.Commands = make([]Calls, table.MaxID()+1)
	for id := range c.Commands {
		c.Commands[id].name = table.ByID(uint16(id)).FullName()
	}
	for op := range c.Native {
		c.Native[op].name = "native." + wire.Op(op).Name()
	}
}

// eachCommand calls f with the counters of every command and every native operation.
func (c *Counters) eachCommand(f func(*Calls)) {
	for i := range c.Commands {
		f(&c.Commands[i])
	}
	for i := range c.Native {
		f(&c.Native[i])
	}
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
		ReceivedBytes: c.BytesIn.Load(), SentBytes: c.BytesOut.Load(),
		Hits: c.Hits.Load(), Misses: c.Misses.Load(),
	}}
	for p := range Protocols {
		out.Connections[p.String()] = c.Connections[p].Load()
	}
	for r := ClosedByPeer; r < CloseReasons; r++ {
		out.Closed[r.String()] = c.Closed[r].Load()
	}
	c.eachCommand(func(calls *Calls) {
		if st, called := calls.Stats(); called {
			out.Calls += st.Calls
			out.Commands = append(out.Commands, st)
		}
	})
	return out
}

// Reset clears the counters covered by CONFIG RESETSTAT.
func (c *Counters) Reset() {
	c.ErrorCodes.reset()
	c.Hits.Store(0)
	c.Misses.Store(0)
	c.eachCommand((*Calls).Reset)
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
	var calls uint64
	c.eachCommand(func(command *Calls) { calls += command.calls.Load() })
	in := c.BytesIn.Load()
	out := c.BytesOut.Load()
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
