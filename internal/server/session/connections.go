package session

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
)

// Each connection is charged to the pool of client state (budget.Pool). When the pool is full, an
// operator must still be able to connect and find the cause, but a new connection does not reveal
// who its client is. So the server accepts a few spare connections beyond the pool. A spare
// connection may log in and run commands about the server, such as INFO and CLIENT KILL. Any other
// request gets Redis's error for too many clients and closes the connection, unless memory has
// become free meanwhile. A new spare connection replaces the one that has been idle the longest.

// The memory of a connection without requests, in bytes. Both include freeBytes.
const (
	loopConnectionBytes   = 12 << 10
	streamConnectionBytes = 48 << 10 // with two goroutines, or the buffers of TLS
)

const (
	// leastConnections are allowed with any buffer-limit.
	leastConnections = 64
	// spareConnections is the number of connections beyond the pool.
	spareConnections = 16
)

// errTooManyClients rejects an ordinary request on a spare connection.
var errTooManyClients = wire.NewError(wire.Busy, "max number of clients reached")

// UseDriver sets what each connection is charged when it is accepted, which depends on the driver of
// the client port.
func (s *Shared) UseDriver(driver netloop.Driver) {
	s.connectionBytes = loopConnectionBytes
	if _, streams := driver.(*netloop.Streams); streams || s.TLS != nil {
		s.connectionBytes = streamConnectionBytes
	}
}

// connectionsInPool returns how many connections the pool could hold if it held nothing else.
func (s *Shared) connectionsInPool() int64 {
	return max(s.Buffers.Pool.Limit()/int64(s.connectionBytes), leastConnections)
}

// connectionsFit reports whether there is memory for the open connections. Subscriptions and cursors
// may have filled the pool before the data grew, so some connections fit in any case.
func (s *Shared) connectionsFit() bool {
	open := s.openConnections()
	guaranteedBytes := min(s.Buffers.MinCapacity()/2, s.Buffers.Limit()/8)
	guaranteed := max(guaranteedBytes/int64(s.connectionBytes), leastConnections)
	return open <= guaranteed || s.Buffers.Pool.Used() <= s.Buffers.Pool.Limit()
}

// Admit adds a new connection, or returns why it is rejected.
func (s *Shared) Admit(from, to netip.AddrPort, l Link) (*Session, metrics.CloseReason) {
	c := s.Live.Current()
	ses, reason := s.Sessions.Admit(from.Addr(), s.MaxConnections(c), c.MaxConnectionsPerAddress, func() *Session {
		return s.newSession(l, from, to, &s.Counters)
	})
	if ses != nil && !s.connectionsFit() {
		s.addSpare(ses)
	}
	return ses, reason
}

// addSpare makes a new connection a spare one, and closes another if there are too many.
func (s *Shared) addSpare(ses *Session) {
	ses.Spare.Store(true)
	s.sparesMu.Lock()
	defer s.sparesMu.Unlock()
	s.spares = slices.DeleteFunc(s.spares, func(old *Session) bool {
		return !old.Spare.Load() || old.Closed() || old.Disconnecting.Load()
	})
	if len(s.spares) >= spareConnections {
		idlest := slices.MinFunc(s.spares, func(a, b *Session) int {
			return cmp.Compare(a.Status.LastActive.Load(), b.Status.LastActive.Load())
		})
		s.Disconnect(idlest, metrics.ClosedTooMany, "there is no memory for more connections")
	}
	s.spares = append(s.spares, ses)
}

// AdmitOnSpare is called for an ordinary request on a spare connection. If there is still no memory
// for the connection, it returns the error for the request and closes the connection afterwards.
func (s *Session) AdmitOnSpare() error {
	if s.Shared.connectionsFit() {
		s.Spare.Store(false)
		return nil
	}
	s.Closing = true
	s.Shared.refuse(s.RemoteAddr, metrics.ClosedTooMany)
	return errTooManyClients
}

// MaxConnections returns the maximum number of client connections. The free memory may allow fewer.
func (s *Shared) MaxConnections(c *config.Server) int {
	byDescriptors := cmp.Or(s.Descriptors.Clients, c.MaxConnections) // 0: the limit on open files is unknown
	return min(c.MaxConnections, byDescriptors)
}

// CheckConnections logs the real limit if the process cannot have max-connections connections.
func (s *Shared) CheckConnections(c *config.Server) {
	if most := s.MaxConnections(c); most < c.MaxConnections {
		s.Logger.Warn("max-connections is above what the limit on open files allows: "+
			"raise the limit (ulimit -n, LimitNOFILE) or lower the setting",
			"max_connections", c.MaxConnections, "open_files_limit", s.Descriptors.Limit, "connections_allowed", most)
	}
	isDefault := c.MaxConnections == config.Default().MaxConnections // a small container is no mistake
	if most := s.connectionsInPool(); most < int64(c.MaxConnections) && !isDefault {
		s.Logger.Warn("max-connections is above what the memory for clients allows: "+
			"raise buffer-limit or the server's memory, or lower max-connections",
			"max_connections", c.MaxConnections, "buffer_limit", c.BufferLimit, "connections_allowed", most)
	}
}
