package netloop

import (
	"context"
	"errors"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"io"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"
)

// acceptPause is the pause after a failed accept. Usually there are no free descriptors, and trying again
// immediately would only waste CPU time.
const acceptPause = 10 * time.Millisecond

// acceptAll accepts connections until the listener is closed or fails after the end of ctx, and passes them to
// serve, which must not block.
func acceptAll(ctx context.Context, ln net.Listener, logger *slog.Logger,
	serve func(raw net.Conn, remote, local netip.AddrPort)) {
	for {
		raw, err := ln.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			logger.Warn("cannot accept connections", "err", err)
			if !timeutil.Sleep(ctx, acceptPause) {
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

// StopTimeout is how long a client may read none of its replies before a stopping server closes its
// connection.
const StopTimeout = time.Second

// waitEnded waits for connections that end after their requests were answered. Every StopTimeout
// it calls closeStalled, which closes the connections of clients that read nothing in the meantime.
// When ctx ends, it calls cut, which closes all connections, and returns the error of ctx.
func waitEnded(ctx context.Context, running *sync.WaitGroup, closeStalled, cut func()) error {
	ended := make(chan struct{})
	go func() { running.Wait(); close(ended) }()
	timeout := time.NewTicker(StopTimeout)
	defer timeout.Stop()
	for {
		select {
		case <-ended:
			return nil
		case <-timeout.C:
			closeStalled()
		case <-ctx.Done():
			cut()
			<-ended
			return ctx.Err()
		}
	}
}

// keepaliveProbes is the number of unanswered probes of TCP keepalive after which a connection ends.
const keepaliveProbes = 3

// keepaliveInterval returns the time between the probes, which begin after idle.
func keepaliveInterval(idle time.Duration) time.Duration { return max(idle/5, time.Second) }

// errNotTCP is the error of an address that is not a TCP address.
var errNotTCP = errors.New("not a TCP address")

// addrPortOf returns a TCP address, or UnixPeer. IPv4 addresses in IPv6 form are converted to IPv4.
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

// lingerTime is how long the server waits for the client to close an ended connection too. The time starts
// again while the client's system still receives replies.
//
// If a socket is closed with unread input, or gets input later, TCP answers with a reset (RFC 9293, 3.6.1).
// A reset destroys replies on their way, and also replies that have arrived but were not read. Then an
// error message is lost, or a client repeats commands that were already executed. So the server first
// closes only its own direction, and reads and ignores further input.
const lingerTime = time.Second

// lingerUntilClosed closes the sending direction of a connection, and waits until the client has
// closed its own or lingerTime has passed. conn is the connection for replies: raw, or a TLS
// connection over it. No other goroutine may read from either. The caller closes the connection.
func lingerUntilClosed(conn, raw net.Conn) {
	if (conn != raw && !closeWrite(conn)) || !closeWrite(raw) {
		return
	}
	for left, before := unackedOf(raw), math.MaxInt; left < before; left, before = unackedOf(raw), left {
		raw.SetReadDeadline(time.Now().Add(lingerTime))
		if _, err := io.Copy(io.Discard, raw); !errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
	}
}

func closeWrite(c net.Conn) bool {
	half, ok := c.(interface{ CloseWrite() error })
	return ok && half.CloseWrite() == nil
}
