package top

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

const (
	// WarmUp is how long to wait before asking again a server that has only begun to measure.
	WarmUp = time.Second
	// minPeriod is the shortest period over which rates are computed. It is a little less than
	// WarmUp, so that a viewer who asks once per second always receives new figures.
	minPeriod = 800 * time.Millisecond
	// watchTime is how long measuring continues after the last sample.
	watchTime = 10 * time.Second
	// maxClosedGroups limits the clients that are remembered after their connections have closed.
	maxClosedGroups = 1000
)

// An Account holds a connection's counts between two samples.
type Account struct {
	metrics.Usage
	in, out int64 // the connection's byte counts at the last sample; guarded by Sampler.mu
}

// A Connection describes one client connection at the present moment.
type Connection struct {
	Group                       wire.ClientGroup
	Account                     *Account
	In, Out                     int64 // bytes since the connection was opened
	InputBacklog, OutputBacklog int64
}

// A Sampler measures the load of one server. Any number of viewers share its samples. The zero
// value is ready to use, and it is safe for concurrent use.
type Sampler struct {
	measuring atomic.Bool

	sampling sync.Mutex  // serializes Sample; taken before mu
	began    time.Time   // start of the current period; guarded by sampling
	last     *wire.Top   // the previous period, or nil; guarded by sampling
	stop     *time.Timer // ends the measuring; guarded by sampling

	mu     sync.Mutex
	closed tally // connections that closed during the current period; guarded by mu
}

// A tally sums the counts of connections, both per client and in total.
type tally struct {
	clients []wire.TopClient
	index   map[wire.ClientGroup]int
	total   wire.TopServer
	full    bool // a client is missing from clients
}

// add adds c to the total, and to its client if that client is known or mayGrow is set.
func (t *tally) add(c wire.TopClient, mayGrow bool) {
	addLoad(&t.total.Load, c.Load)
	addTraffic(&t.total.Traffic, c.Traffic)
	i, known := t.index[c.ClientGroup]
	switch {
	case known:
		addLoad(&t.clients[i].Load, c.Load)
		addTraffic(&t.clients[i].Traffic, c.Traffic)
		t.clients[i].Servers = append(t.clients[i].Servers, c.Servers...)
	case mayGrow:
		if t.index == nil {
			t.index = map[wire.ClientGroup]int{}
		}
		t.index[c.ClientGroup] = len(t.clients)
		t.clients = append(t.clients, c)
	default:
		t.full = true
	}
}

// Measuring reports whether connections should count their requests in their Accounts.
func (s *Sampler) Measuring() bool { return s.measuring.Load() }

// take returns what a connection has done since the last call. The caller must hold Sampler.mu.
func (c *Connection) take() wire.TopClient {
	a := c.Account
	// The byte counts may have been read before those of a concurrent call.
	in := max(c.In-a.in, 0)
	out := max(c.Out-a.out, 0)
	a.in += in
	a.out += out
	traffic := wire.Traffic{In: float64(in), Out: float64(out)}
	return wire.TopClient{ClientGroup: c.Group, Load: a.Take(), Traffic: traffic}
}

// Closed records the last requests of a connection that has closed. Without it, a client that
// connects for each request would never appear.
func (s *Sampler) Closed(c Connection) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed.add(c.take(), len(s.closed.clients) < maxClosedGroups)
}

// Sample returns the server's clients and commands during the most recent period. It returns false
// if it has been measuring for too short a time, in which case the caller should ask again after
// WarmUp. open lists the server's client connections. The result must not be modified.
func (s *Sampler) Sample(open func() []Connection, counters *metrics.Counters) (wire.Top, bool) {
	s.sampling.Lock()
	defer s.sampling.Unlock()
	if s.stop == nil {
		s.stop = time.AfterFunc(watchTime, func() { s.measuring.Store(false) })
	}
	s.stop.Reset(watchTime)
	if !s.measuring.Swap(true) {
		s.endPeriod(open(), counters) // discards what is left from the last time
		s.last = nil
	} else if time.Since(s.began) >= minPeriod {
		s.last = s.endPeriod(open(), counters)
	}
	if s.last == nil {
		return wire.Top{Servers: []wire.TopServer{{}}}, false
	}
	return *s.last, true
}

// endPeriod takes all counts, converts them to rates, and begins the next period.
func (s *Sampler) endPeriod(open []Connection, counters *metrics.Counters) *wire.Top {
	now := time.Now()
	seconds := now.Sub(s.began).Seconds()
	s.began = now
	s.mu.Lock()
	all := s.closed
	s.closed = tally{}
	s.mu.Unlock()
	for _, c := range open {
		// Lock for one connection at a time, because event loops wait for mu in Closed.
		s.mu.Lock()
		client := c.take()
		s.mu.Unlock()
		client.Connections = 1
		client.InputBacklog = c.InputBacklog
		client.OutputBacklog = c.OutputBacklog
		all.add(client, true)
	}

	all.total.Seconds = seconds
	t := &wire.Top{
		Servers: []wire.TopServer{all.total}, Clients: all.clients, Commands: counters.TakeUsage(),
		MoreClients: all.full,
	}
	rank(t)
	divideLoad(&t.Servers[0].Load, seconds)
	divideTraffic(&t.Servers[0].Traffic, seconds)
	for i := range t.Clients {
		divideLoad(&t.Clients[i].Load, seconds)
		divideTraffic(&t.Clients[i].Traffic, seconds)
	}
	for i := range t.Commands {
		divideLoad(&t.Commands[i].Load, seconds)
	}
	return t
}

func divideLoad(l *wire.Load, seconds float64) {
	l.Calls /= seconds
	l.Errors /= seconds
	l.Timed /= seconds
}

func divideTraffic(t *wire.Traffic, seconds float64) {
	t.In /= seconds
	t.Out /= seconds
}
