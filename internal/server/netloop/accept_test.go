package netloop

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"
)

// fakeListener is a net.Listener whose Accept fails the given number of times, then returns conn
// once, and after that reports that the listener is closed.
type fakeListener struct {
	net.Listener
	failures int
	conn     net.Conn
}

func (l *fakeListener) Accept() (net.Conn, error) {
	switch {
	case l.failures > 0:
		l.failures--
		return nil, errors.New("too many open files")
	case l.conn != nil:
		c := l.conn
		l.conn = nil
		return c, nil
	}
	return nil, net.ErrClosed
}

// fakeConn is a net.Conn with configurable addresses that records whether it was closed.
type fakeConn struct {
	net.Conn
	local, remote net.Addr
	closed        bool
}

// acceptAll must survive failed Accept calls, convert an IPv4-mapped IPv6 address to plain IPv4,
// and close a connection that does not have TCP addresses.
func TestAccept_ContinuesAfterAFailure(t *testing.T) {
	conn := &fakeConn{
		local:  &net.TCPAddr{IP: net.ParseIP("::ffff:10.0.0.1"), Port: 1},
		remote: &net.TCPAddr{IP: net.ParseIP("10.0.0.2"), Port: 2},
	}
	// The listener fails twice and then returns conn, which must still be served.
	served := 0
	acceptAll(t.Context(), &fakeListener{failures: 2, conn: conn}, slog.New(slog.DiscardHandler),
		func(raw net.Conn, remote, local netip.AddrPort) {
			served++
			if raw != conn || remote != netip.AddrPortFrom(remoteIP, 2) || local != netip.AddrPortFrom(localIP, 1) {
				t.Errorf("served connection %v from %s to %s, want the accepted connection from "+
					"10.0.0.2:2 to 10.0.0.1:1", raw, remote, local)
			}
		})
	if served != 1 {
		t.Errorf("served %d connections, want 1", served)
	}
	// A connection with UDP addresses is closed without being served, so served stays at 1.
	nonTCP := &fakeConn{local: &net.UDPAddr{}, remote: &net.UDPAddr{}}
	acceptAll(t.Context(), &fakeListener{conn: nonTCP}, slog.New(slog.DiscardHandler),
		func(net.Conn, netip.AddrPort, netip.AddrPort) { served++ })
	if served != 1 || !nonTCP.closed {
		t.Errorf("non-TCP connection: served = %v, closed = %v, want false, true", served != 1, nonTCP.closed)
	}
}

// Once its context is canceled, acceptAll must return after a failed Accept. If it kept retrying,
// it would use up all of the listener's failures.
func TestAccept_StoppingServerWithoutDescriptorsDoesNotSpin(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	ln := &fakeListener{failures: 1000}
	if acceptAll(ctx, ln, slog.New(slog.DiscardHandler), nil); ln.failures == 0 {
		t.Error("acceptAll retried 1000 times after its context was canceled, want it to return")
	}
}

// waitClosed waits for a driver's connections during shutdown. It calls its first callback every
// StopTimeout to close stalled connections, and its second callback to close all connections if the
// context is canceled. The WaitGroups represent the open connections.
func TestStop_ClosesStalledConnectionsAndHonorsCancellation(t *testing.T) {
	// Without connections, neither callback is needed.
	var noConns sync.WaitGroup
	fail := func() { t.Error("waitClosed called a close function that should not have been needed") }
	if err := waitClosed(t.Context(), &noConns, fail, fail); err != nil {
		t.Errorf("waitClosed with no connections = %v, want nil", err)
	}

	// One connection is stalled. The first callback (running.Done) closes it, but only after
	// StopTimeout.
	var running sync.WaitGroup
	running.Add(1)
	began := time.Now()
	if err := waitClosed(t.Context(), &running, running.Done, fail); err != nil || time.Since(began) < StopTimeout {
		t.Errorf("waitClosed returned %v after %v, want nil after at least %v", err, time.Since(began), StopTimeout)
	}

	running.Add(1)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	// The context is canceled, so the second callback closes the connection.
	if err := waitClosed(ctx, &running, func() {}, running.Done); !errors.Is(err, context.Canceled) {
		t.Errorf("waitClosed with a canceled context = %v, want context.Canceled", err)
	}
}

func (a *fakeConn) LocalAddr() net.Addr  { return a.local }
func (a *fakeConn) RemoteAddr() net.Addr { return a.remote }
func (a *fakeConn) Close() error         { a.closed = true; return nil }

var localIP, remoteIP = netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
