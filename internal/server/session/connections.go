package session

import (
	"cmp"
	"math/rand/v2"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
)

// Besides max-connections, the available memory limits the number of connections.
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

// Connections tracks a server's open connections. It admits them, enforces their timeouts
// (reaper.go) and closes them. It is safe for concurrent use.
type Connections struct {
	process *Process
	stats   *Stats

	registry
	Descriptors     netloop.Descriptors
	Pause           ClientPause
	lastID          atomic.Uint64
	rejectLog       metrics.LogLimiter // keeps rejected connections from flooding the log
	connectionBytes int                // see UseDriver

	sparesMu sync.Mutex
	spares   []*Session // guarded by sparesMu
}

func (cs *Connections) init(p *Process, stats *Stats) {
	cs.process = p
	cs.stats = stats
	cs.open = map[*Session]struct{}{}
	cs.perAddress = map[netip.Addr]int{}
	cs.Descriptors = netloop.DivideDescriptors(netloop.DescriptorLimit())
	if p.HasProxy() {
		cs.lastID.Store(firstClientID())
	}
}

// firstClientID returns the starting point for client IDs on a cluster member or router. Choosing
// it at random makes IDs unique without coordination, even across restarts and before a node has
// found its cluster. IDs stay below 2^53, so JavaScript and Lua can represent them exactly.
// Standalone nodes count from 1 instead.
func firstClientID() uint64 {
	const lowest, span = 1 << 48, 1 << 52
	return lowest + rand.Uint64N(span)
}

// Clients returns the connections that are visible to CLIENT LIST and CLIENT KILL.
func (cs *Connections) Clients() []*Session {
	return slices.DeleteFunc(cs.Open(), func(ses *Session) bool {
		return ses.Disconnecting.Load() || ses.IsForwarder()
	})
}

// Draining reports whether the server has started to shut down and is no longer accepting
// connections.
func (cs *Connections) Draining() bool { return cs.Closed() }

// UseDriver sets the amount of memory charged for each accepted connection, which depends on the
// driver that serves the client port.
func (cs *Connections) UseDriver(driver netloop.Driver) {
	cs.connectionBytes = loopConnectionBytes
	if _, streams := driver.(*netloop.Streams); streams || cs.process.TLS != nil {
		cs.connectionBytes = streamConnectionBytes
	}
}

// connectionsInPool returns the number of connections that would fit in an otherwise empty pool.
func (cs *Connections) connectionsInPool() int64 {
	return max(cs.process.Buffers.Pool.Limit()/int64(cs.connectionBytes), minConnections)
}

// connectionsFit reports whether there is enough memory for the open connections. A minimum number
// of connections always fit, because subscriptions and cursors may have filled the pool before the
// data grew.
func (cs *Connections) connectionsFit() bool {
	open := cs.stats.openConnections()
	guaranteedBytes := min(cs.process.Buffers.MinCapacity()/2, cs.process.Buffers.Limit()/8)
	guaranteed := max(guaranteedBytes/int64(cs.connectionBytes), minConnections)
	return open <= guaranteed || cs.process.Buffers.Pool.Used() <= cs.process.Buffers.Pool.Limit()
}

// admitClient registers the session that newSession creates for a client. If the connection is
// rejected, admitClient returns nil and the reason.
func (cs *Connections) admitClient(from netip.Addr, newSession func() *Session) (*Session, metrics.CloseReason) {
	c := cs.process.Live.Current()
	ses, reason := cs.Admit(from, cs.MaxConnections(c), c.MaxConnectionsPerAddress, newSession)
	if ses != nil && !cs.connectionsFit() {
		cs.addSpare(ses)
	}
	return ses, reason
}

// addSpare marks a new connection as spare. If there are already too many spare connections, it
// closes the one that has been idle the longest.
func (cs *Connections) addSpare(ses *Session) {
	ses.Spare.Store(true)
	cs.sparesMu.Lock()
	defer cs.sparesMu.Unlock()
	cs.spares = slices.DeleteFunc(cs.spares, func(old *Session) bool {
		return !old.Spare.Load() || old.Closed() || old.Disconnecting.Load()
	})
	if len(cs.spares) >= spareConnections {
		idlest := slices.MinFunc(cs.spares, func(a, b *Session) int {
			return cmp.Compare(a.Status.LastActive.Load(), b.Status.LastActive.Load())
		})
		cs.Disconnect(idlest, metrics.ClosedTooMany, "not enough memory for more connections")
	}
	cs.spares = append(cs.spares, ses)
}

// AdmitOnSpare is called when an ordinary request arrives on a spare connection. If memory has
// become available, it promotes the connection to a regular one and returns nil. Otherwise it
// returns the error to reply with, and the connection is closed after that reply.
func (s *Session) AdmitOnSpare() error {
	if s.Shared.Connections.connectionsFit() {
		s.Spare.Store(false)
		return nil
	}
	s.closing = true
	s.closeRecorded.Store(true)
	s.Shared.Connections.reject(s.RemoteAddr, metrics.ClosedTooMany)
	return errTooManyClients
}

// MaxConnections returns the maximum number of client connections. The effective limit may be lower
// if memory is short.
func (cs *Connections) MaxConnections(c *config.Server) int {
	byDescriptors := cmp.Or(cs.Descriptors.Clients, c.MaxConnections) // 0 if the open file limit is unknown
	return min(c.MaxConnections, byDescriptors)
}

// CheckConnections logs a warning with the effective limit if the process cannot support
// max-connections connections.
func (cs *Connections) CheckConnections(c *config.Server) {
	if limit := cs.MaxConnections(c); limit < c.MaxConnections {
		cs.process.Logger.Warn("max-connections exceeds the open file limit: raise the limit (ulimit -n, "+
			"LimitNOFILE) or lower the setting",
			"max_connections", c.MaxConnections, "open_files_limit", cs.Descriptors.Limit, "connections_allowed", limit)
	}
	// The default may not fit in a small container, but that is not a configuration mistake.
	isDefault := c.MaxConnections == config.Default().MaxConnections
	if limit := cs.connectionsInPool(); limit < int64(c.MaxConnections) && !isDefault {
		cs.process.Logger.Warn("max-connections needs more memory than is available for clients: raise buffer-limit "+
			"or the server's memory, or lower max-connections",
			"max_connections", c.MaxConnections, "buffer_limit", c.BufferLimit, "connections_allowed", limit)
	}
}
