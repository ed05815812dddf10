package session

import (
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// registry counts open connections and enforces the limits on them. C is the type of a connection. It is safe
// for concurrent use.
type registry[C comparable] struct {
	mu         sync.Mutex
	closed     bool               // guarded by mu
	open       map[C]struct{}     // guarded by mu
	perAddress map[netip.Addr]int // guarded by mu

	// refusalLogged is the time at which a refused connection was last logged, in unix ms.
	refusalLogged atomic.Int64
}

// Admit adds a new connection, or returns why it is refused. It calls enter to create the connection while
// the registry is locked.
func (d *registry[C]) Admit(
	from netip.Addr, most, mostPerAddress int, enter func() C,
) (c C, refused metrics.CloseReason) {
	d.mu.Lock()
	defer d.mu.Unlock()
	clients := len(d.open) - d.perAddress[netip.Addr{}] // connections from nodes have no address
	switch {
	case d.closed:
		return c, metrics.ClosedShutdown
	case most > 0 && clients >= most:
		return c, metrics.ClosedTooMany
	case mostPerAddress > 0 && d.perAddress[from] >= mostPerAddress:
		return c, metrics.ClosedTooManyFromAddress
	}
	if d.open == nil {
		d.open = make(map[C]struct{})
		d.perAddress = make(map[netip.Addr]int)
	}
	c = enter()
	d.open[c] = struct{}{}
	d.perAddress[from]++
	return c, metrics.ClosedNot
}

// Leave removes a connection. It reports whether the connection was there.
func (d *registry[C]) Leave(c C, from netip.Addr) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, known := d.open[c]; !known {
		return false
	}
	delete(d.open, c)
	d.perAddress[from]--
	if d.perAddress[from] == 0 {
		delete(d.perAddress, from)
	}
	return true
}

// Close lets the registry refuse all new connections.
func (d *registry[C]) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
}

// Closed reports whether Close was called.
func (d *registry[C]) Closed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.closed
}

// Open returns the open connections.
func (d *registry[C]) Open() []C {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Keys(d.open))
}

// WorthLogging reports whether a refused connection must be logged now (unix ms). That is at most one per
// second, so that an attacker cannot fill the disk.
func (d *registry[C]) WorthLogging(now int64) bool {
	last := d.refusalLogged.Load()
	return now-last >= time.Second.Milliseconds() && d.refusalLogged.CompareAndSwap(last, now)
}
