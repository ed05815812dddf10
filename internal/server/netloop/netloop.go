package netloop

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/netip"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/network"
)

// Driver transfers bytes between sockets and sessions.
type Driver interface {
	// Start listens on addr and serves clients in the background until Stop is called. It returns
	// the bound address.
	Start(addr string) (netip.AddrPort, error)
	// StartUnix is like Start, but serves an existing Unix socket listener. The caller must close
	// ln after Stop.
	StartUnix(ln *net.UnixListener) error
	// Stop shuts down gracefully. It closes the listener, stops reading input, and closes each
	// connection once its pending replies have been sent. If ctx is canceled first, Stop closes the
	// remaining connections immediately and returns the context's error.
	Stop(ctx context.Context) error
}

// UnixPeer returns the placeholder address that is used for both ends of a Unix socket connection.
func UnixPeer() netip.AddrPort { return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), 0) }

// Options configures a Driver. Log and TLS may be nil, and so may PlainClients unless TLSOptional
// is set. All other pointer and interface fields are required.
type Options struct {
	Host Host
	Log  Log // if nil, replies never wait for a log
	// SyncAlways indicates that replies wait for the log to be synced. It allows an event loop to
	// perform the sync itself.
	SyncAlways bool
	Network    network.Network
	TLS        *tls.Config // nil for plain TCP
	// TLSOptional makes a TLS-enabled driver accept plaintext clients too. The two are
	// distinguished by the first byte that the client sends.
	TLSOptional bool
	// PlainClients counts the open plaintext connections that were admitted because of TLSOptional.
	PlainClients *atomic.Int64
	// Settings provides the current values of output-limit, buffer-limit, handshake-timeout and
	// tcp-keepalive.
	Settings *config.Live
	// Buffers tracks the memory used by all connections against buffer-limit.
	Buffers *budget.Budget
	// MaxLingering is the maximum number of sockets that may stay open after their session has been
	// closed.
	MaxLingering int
	Logger       *slog.Logger
}

// New returns the best driver for the platform. It uses event loops on Linux if o.Network is the
// operating system's network, and Streams otherwise. threads is the number of event loops. Zero
// means DefaultLoops.
func New(o Options, threads int) Driver {
	if o.Network != network.OS() {
		return NewStreams(o)
	}
	return newLoopDriver(o, threads)
}

// Host creates and owns the sessions that a driver serves. Implementations must be safe for
// concurrent use.
type Host interface {
	// Accept returns the session for a new connection. To reject the connection, it returns a nil
	// session and the reply to send to the client.
	Accept(c Socket, remote, local netip.AddrPort) (s Session, refusal []byte)
	// Remove is called exactly once when a connection ends, before Session.Close. The driver holds
	// no locks during the call.
	Remove(s Session)
	// IdleFor returns the time since the session's last request or reply.
	IdleFor(s Session) time.Duration
	// Background reports whether other goroutines compete with the driver for processors. loading
	// is true while the data is being loaded, and perRequest is true if every request is replicated
	// or forwarded by other goroutines.
	Background() (loading, perRequest bool)
	// EndBatch is called by an event loop once it has passed the input of all ready connections to
	// their sessions, before it sends their replies. See LoopOf.
	EndBatch()
}

// Log is the driver's view of the write-ahead log. A log position is safe once the replies that
// depend on it may be sent.
type Log interface {
	// Safe reports whether the replies that depend on pos may be sent.
	Safe(pos uint64) bool
	// FlushLog starts making pos safe. If it returns an error, pos will never become safe.
	FlushLog(pos uint64) error
	// NotifyDurable calls f when pos is safe. f may run on any goroutine.
	NotifyDurable(pos uint64, f func())
	// SyncHere syncs the log on the calling goroutine. It returns false if another goroutine is
	// already syncing.
	SyncHere() bool
	// SyncTime returns the typical duration of a sync.
	SyncTime() time.Duration
}

// withDefaults returns a copy of o in which a nil Log is replaced by noLog.
func (o Options) withDefaults() *Options {
	if o.Log == nil {
		o.Log = noLog{}
	}
	return &o
}

// noLog is the Log for a process that stores no data. Every position is safe.
type noLog struct{}

func (noLog) Safe(uint64) bool                 { return true }
func (noLog) FlushLog(uint64) error            { return nil }
func (noLog) NotifyDurable(_ uint64, f func()) { f() }
func (noLog) SyncHere() bool                   { return true }
func (noLog) SyncTime() time.Duration          { return 0 }

// DefaultLoops returns the default number of event loops. It leaves a quarter of the CPUs, and at
// least two, for the log's writer, the Raft loop, snapshots and the garbage collector. More than 32
// loops would mostly wait for each other, because a node has at most 64 lock stripes.
func DefaultLoops() int {
	const maxLoops = 32
	cpus := runtime.GOMAXPROCS(0)
	return min(max(cpus-max(cpus/4, 2), 1), maxLoops)
}
