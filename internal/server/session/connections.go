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

// This file limits the number of connections according to the available memory.
//
// Each connection is charged to the client state pool (budget.Pool). An operator must still be able
// to connect and investigate when the pool is full, but the server cannot tell who a client is when
// it accepts the connection. It therefore accepts a few spare connections beyond the pool's
// capacity. A spare connection may log in and run commands that inspect or manage the server, such
// as INFO and CLIENT KILL. Any other request fails with Redis's "max number of clients" error and
// closes the connection, unless memory has become available by then. When all the spare connections
// are in use, a new one replaces the one that has been idle the longest.

// These are the fixed memory costs of an idle connection, in bytes, for the event loop driver and
// for the goroutine-per-connection driver. Both include freeBytes.
const (
	loopConnectionBytes   = 12 << 10
	streamConnectionBytes = 48 << 10 // includes two goroutines or the TLS buffers
)

const (
	// minConnections is the number of connections that are allowed no matter how small buffer-limit
	// is.
	minConnections = 64
	// spareConnections is the number of connections accepted beyond the pool's capacity.
	spareConnections = 16
)

// errTooManyClients is returned for an ordinary request on a spare connection.
var errTooManyClients = wire.NewError(wire.Busy, "max number of clients reached")

// UseDriver sets the amount of memory charged for each accepted connection, which depends on the
// driver that serves the client port.
func (s *Shared) UseDriver(driver netloop.Driver) {
	s.connectionBytes = loopConnectionBytes
	if _, streams := driver.(*netloop.Streams); streams || s.TLS != nil {
		s.connectionBytes = streamConnectionBytes
	}
}

// connectionsInPool returns the number of connections that would fit in an otherwise empty pool.
func (s *Shared) connectionsInPool() int64 {
	return max(s.Buffers.Pool.Limit()/int64(s.connectionBytes), minConnections)
}

// connectionsFit reports whether there is enough memory for the open connections. A minimum number
// of connections always fit, because subscriptions and cursors may have filled the pool before the
// data grew.
func (s *Shared) connectionsFit() bool {
	open := s.openConnections()
	guaranteedBytes := min(s.Buffers.MinCapacity()/2, s.Buffers.Limit()/8)
	guaranteed := max(guaranteedBytes/int64(s.connectionBytes), minConnections)
	return open <= guaranteed || s.Buffers.Pool.Used() <= s.Buffers.Pool.Limit()
}

// Admit registers a new connection and returns its session. If the connection is rejected, Admit
// returns nil and the reason.
func (s *Shared) Admit(from, to netip.AddrPort, l Link) (*Session, metrics.CloseReason) {
	s.Schedule.Touch()
	c := s.Live.Current()
	ses, reason := s.Sessions.Admit(from.Addr(), s.MaxConnections(c), c.MaxConnectionsPerAddress, func() *Session {
		return s.newSession(l, from, to, &s.Counters)
	})
	if ses != nil && !s.connectionsFit() {
		s.addSpare(ses)
	}
	return ses, reason
}

// addSpare marks a new connection as spare. If there are already too many spare connections, it
// closes the one that has been idle the longest.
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
		s.Disconnect(idlest, metrics.ClosedTooMany, "not enough memory for more connections")
	}
	s.spares = append(s.spares, ses)
}

// AdmitOnSpare is called when an ordinary request arrives on a spare connection. If memory has
// become available, it promotes the connection to a regular one and returns nil. Otherwise it
// returns the error to reply with, and the connection is closed after that reply.
func (s *Session) AdmitOnSpare() error {
	if s.Shared.connectionsFit() {
		s.Spare.Store(false)
		return nil
	}
	s.Closing = true
	s.closeRecorded.Store(true)
	s.Shared.reject(s.RemoteAddr, metrics.ClosedTooMany)
	return errTooManyClients
}

// MaxConnections returns the maximum number of client connections. The effective limit may be lower
// if memory is short.
func (s *Shared) MaxConnections(c *config.Server) int {
	byDescriptors := cmp.Or(s.Descriptors.Clients, c.MaxConnections) // 0 if the open file limit is unknown
	return min(c.MaxConnections, byDescriptors)
}

// CheckConnections logs a warning with the effective limit if the process cannot support
// max-connections connections.
func (s *Shared) CheckConnections(c *config.Server) {
	if limit := s.MaxConnections(c); limit < c.MaxConnections {
		s.Logger.Warn("max-connections exceeds the open file limit: raise the limit (ulimit -n, "+
			"LimitNOFILE) or lower the setting",
			"max_connections", c.MaxConnections, "open_files_limit", s.Descriptors.Limit, "connections_allowed", limit)
	}
	// The default may not fit in a small container, but that is not a configuration mistake.
	isDefault := c.MaxConnections == config.Default().MaxConnections
	if limit := s.connectionsInPool(); limit < int64(c.MaxConnections) && !isDefault {
		s.Logger.Warn("max-connections needs more memory than is available for clients: raise buffer-limit "+
			"or the server's memory, or lower max-connections",
			"max_connections", c.MaxConnections, "buffer_limit", c.BufferLimit, "connections_allowed", limit)
	}
}
