package netloop

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// acceptBackoff is the delay after a failed accept. The usual cause is that the process is out of
// file descriptors, so an immediate retry would only waste CPU time.
const acceptBackoff = 10 * time.Millisecond

// logAcceptError logs a failed accept, at most once per minute, because it recurs after every
// backoff until connections are closed.
func logAcceptError(logger *slog.Logger, warnings *timeutil.Throttle, err error) {
	if warnings.Allow(time.Minute) {
		logger.Warn("cannot accept connections", "err", err)
	}
}

// acceptAll accepts connections from ln and passes them to serve, which must not block. It returns
// when the listener is closed, or when an accept fails after ctx has been canceled.
func acceptAll(ctx context.Context, ln net.Listener, logger *slog.Logger,
	serve func(raw net.Conn, remote, local netip.AddrPort)) {
	var warnings timeutil.Throttle
	for {
		raw, err := ln.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			logAcceptError(logger, &warnings, err)
			if !timeutil.Sleep(ctx, acceptBackoff) {
				return
			}
			continue
		}
		local, err1 := addrPortOf(raw.LocalAddr())
		remote, err2 := addrPortOf(raw.RemoteAddr())
		if err1 != nil || err2 != nil {
			raw.Close()
			continue
		}
		serve(raw, remote, local)
	}
}

// StopTimeout is how long a server that is shutting down waits for a client that is not reading its
// replies.
const StopTimeout = time.Second

// waitClosed waits during shutdown until all connections have sent their remaining replies and
// closed. Every StopTimeout, it calls closeStalled to close the connections whose clients have read
// nothing in that period. If ctx is canceled first, it calls closeAll to close every connection,
// and returns the context's error.
func waitClosed(ctx context.Context, running *sync.WaitGroup, closeStalled, closeAll func()) error {
	done := make(chan struct{})
	go func() { running.Wait(); close(done) }()
	timeout := time.NewTicker(StopTimeout)
	defer timeout.Stop()
	for {
		select {
		case <-done:
			return nil
		case <-timeout.C:
			closeStalled()
		case <-ctx.Done():
			closeAll()
			<-done
			return ctx.Err()
		}
	}
}

// keepaliveProbes is the number of unacknowledged TCP keepalive probes after which a connection is
// closed.
const keepaliveProbes = 3

// keepaliveInterval returns the interval between keepalive probes, given the idle time before the
// first probe.
func keepaliveInterval(idle time.Duration) time.Duration { return max(idle/5, time.Second) }

// errNotTCP is returned for an address that is neither a TCP nor a Unix socket address.
var errNotTCP = errors.New("not a TCP address")

// addrPortOf converts a TCP address to a netip.AddrPort, unmapping IPv4-mapped IPv6 addresses. For
// a Unix socket address, it returns UnixPeer.
func addrPortOf(a net.Addr) (netip.AddrPort, error) {
	if _, ok := a.(*net.UnixAddr); ok {
		return UnixPeer(), nil
	}
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}, errNotTCP
	}
	ap := tcp.AddrPort()
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port()), nil
}

// lingerTime is how long the server waits for the client to close its side of a finished
// connection. The wait is extended as long as the client's kernel keeps acknowledging data.
//
// If a socket is closed while it has unread input, or if input arrives afterward, TCP responds with
// a reset (RFC 9293, 3.6.1). A reset discards replies that are in transit, and even replies that
// have arrived but have not been read yet. The client could then miss an error message, or retry
// commands that were already executed. To avoid this, the server first shuts down only its sending
// side, and then reads and discards any further input.
const lingerTime = time.Second

// lingerUntilClosed shuts down the sending side of a connection, and waits until the client closes
// its side or lingerTime expires. conn is the connection that replies were written to, which is
// either raw itself or a TLS connection on top of it. No other goroutine may be reading from either
// one. The caller must close the connection afterward.
func lingerUntilClosed(conn, raw net.Conn) {
	// On a TLS connection, CloseWrite only sends the close_notify alert, so the socket underneath
	// must be shut down as well.
	if (conn != raw && !closeWrite(conn)) || !closeWrite(raw) {
		return
	}
	// Keep waiting as long as the number of unacknowledged bytes is shrinking.
	for left, prev := unackedOf(raw), math.MaxInt; left < prev; left, prev = unackedOf(raw), left {
		raw.SetReadDeadline(time.Now().Add(lingerTime))
		if _, err := io.Copy(io.Discard, raw); !errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
	}
}

// closeWrite shuts down the sending side of c and reports whether it succeeded.
func closeWrite(c net.Conn) bool {
	half, ok := c.(interface{ CloseWrite() error })
	return ok && half.CloseWrite() == nil
}
