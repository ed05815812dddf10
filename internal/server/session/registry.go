package session

import (
	"maps"
	"net/netip"
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// registry tracks the open connections and enforces the connection limits. It is safe for
// concurrent use.
type registry struct {
	mu         sync.Mutex
	closed     bool                  // guarded by mu
	open       map[*Session]struct{} // guarded by mu
	perAddress map[netip.Addr]int    // guarded by mu

}

// Admit registers a new connection from the given address, or returns the reason for rejecting it.
// A limit of zero means no limit. Admit calls newSession while holding the registry's lock.
func (d *registry) Admit(
	from netip.Addr, limit, perAddressLimit int, newSession func() *Session,
) (*Session, metrics.CloseReason) {
	d.mu.Lock()
	defer d.mu.Unlock()
	clients := len(d.open) - d.perAddress[netip.Addr{}] // connections from nodes have no address
	switch {
	case d.closed:
		return nil, metrics.ClosedShutdown
	case limit > 0 && clients >= limit:
		return nil, metrics.ClosedTooMany
	case perAddressLimit > 0 && d.perAddress[from] >= perAddressLimit:
		return nil, metrics.ClosedTooManyFromAddress
	}
	c := newSession()
	d.open[c] = struct{}{}
	d.perAddress[from]++
	return c, metrics.NotClosed
}

// Leave removes a connection and reports whether it was registered.
func (d *registry) Leave(c *Session) bool {
	from := c.RemoteAddr.Addr()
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

// Close makes the registry reject all new connections.
func (d *registry) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.closed = true
}

// Closed reports whether Close has been called.
func (d *registry) Closed() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.closed
}

// Open returns the open connections.
func (d *registry) Open() []*Session {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.Collect(maps.Keys(d.open))
}
