package netloop

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/budget"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/network"
)

// Driver transfers bytes between sockets and sessions.
type Driver interface {
	// Start listens on addr and serves clients until Stop. It returns the address as soon as it is bound.
	Start(addr string) (netip.AddrPort, error)
	// StartUnix is Start for an open Unix socket. The caller closes ln after Stop.
	StartUnix(ln *net.UnixListener) error
	// Stop closes the listener and reads no more input. It closes every connection after its requests were
	// answered. When ctx ends, it closes the others without answers and returns the error of ctx.
	Stop(ctx context.Context) error
}

// UnixPeer returns the address that stands for both ends of a connection to a Unix socket.
func UnixPeer() netip.AddrPort { return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), 0) }

// Options configure a Driver. Only Log, TLS and, without TLSOptional, PlainClients may be nil.
type Options struct {
	Host Host
	Log  Log // nil: no reply waits for a log
	// SyncAlways is set if replies wait for a sync of the log. Then an event loop may sync the log itself.
	SyncAlways bool
	Network    network.Network
	TLS        *tls.Config // nil: plain TCP
	// TLSOptional makes a driver with TLS serve clients without TLS too. The first byte tells them apart.
	TLSOptional bool
	// PlainClients counts the open connections that TLSOptional has admitted without TLS.
	PlainClients *atomic.Int64
	// Settings has output-limit, buffer-limit, handshake-timeout, write-timeout and tcp-keepalive.
	Settings *config.Live
	// Buffers counts the memory of all connections against buffer-limit.
	Buffers *budget.Budget
	// MaxLingering is the number of sockets that may stay open after the end of their connection.
	MaxLingering int
	Logger       *slog.Logger
}

// New returns event loops for the network of the operating system on Linux, and otherwise Streams. threads is the
// number of event loops; 0: half the number of CPUs.
func New(o Options, threads int) Driver {
	if o.Network != network.OS() {
		return NewStreams(o)
	}
	return newLoopDriver(o, threads)
}

// Host owns the sessions of a driver. It must be safe for concurrent use.
type Host interface {
	// Accept returns the session for a new connection, or nil and the reply that refuses it.
	Accept(c Socket, remote, local netip.AddrPort) (s Session, refusal []byte)
	// Remove is called once when a connection has ended. The driver holds no lock. Session.Close follows.
	Remove(s Session)
	// IdleFor returns the time since the last request or reply of a session.
	IdleFor(s Session) time.Duration
	// Background reports which other goroutines need processors: those that load the data, and those that
	// replicate or forward each request.
	Background() (loading, perRequest bool)
}

// Log is the log that replies wait for. A position is safe when replies that depend on it may be sent.
type Log interface {
	Safe(pos uint64) bool
	// FlushLog starts to make pos safe. After an error, it never will be.
	FlushLog(pos uint64) error
	// NotifyDurable calls f, on any goroutine, when pos is safe.
	NotifyDurable(pos uint64, f func())
	// SyncHere syncs the log on the calling goroutine. It returns false if another goroutine is doing so.
	SyncHere() bool
	// SyncTime returns the usual duration of a sync.
	SyncTime() time.Duration
}

// withDefaults returns the options with a Log.
func (o Options) withDefaults() *Options {
	if o.Log == nil {
		o.Log = noLog{}
	}
	return &o
}

// noLog is the Log of a process without data: all positions are safe.
type noLog struct{}

func (noLog) Safe(uint64) bool                 { return true }
func (noLog) FlushLog(uint64) error            { return nil }
func (noLog) NotifyDurable(_ uint64, f func()) { f() }
func (noLog) SyncHere() bool                   { return true }
func (noLog) SyncTime() time.Duration          { return 0 }
