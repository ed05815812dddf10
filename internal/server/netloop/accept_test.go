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

// listener is a fake net.Listener. Accept fails the given number of times, then returns conn once,
// and after that reports that the listener is closed.
type listener struct {
	net.Listener
	failures int
	conn     net.Conn
}

func (l *listener) Accept() (net.Conn, error) {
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

// addressed is a fake net.Conn with configurable addresses.
type addressed struct {
	net.Conn
	local, remote net.Addr
	closed        bool
}

func TestAccept_GoesOnAfterAFailure(t *testing.T) {
	conn := &addressed{
		local:  &net.TCPAddr{IP: net.ParseIP("::ffff:10.0.0.1"), Port: 1},
		remote: &net.TCPAddr{IP: net.ParseIP("10.0.0.2"), Port: 2},
	}
	served := 0
	acceptAll(t.Context(), &listener{failures: 2, conn: conn}, slog.New(slog.DiscardHandler),
		func(raw net.Conn, remote, local netip.AddrPort) {
			served++
			if raw != conn || remote != netip.AddrPortFrom(there, 2) || local != netip.AddrPortFrom(here, 1) {
				t.Errorf("served %v from %s to %s", raw, remote, local)
			}
		})
	if served != 1 {
		t.Errorf("served %d connections, want 1", served)
	}
	odd := &addressed{local: &net.UDPAddr{}, remote: &net.UDPAddr{}}
	acceptAll(t.Context(), &listener{conn: odd}, slog.New(slog.DiscardHandler),
		func(net.Conn, netip.AddrPort, netip.AddrPort) { served++ })
	if served != 1 || !odd.closed {
		t.Errorf("a connection that is none of TCP's: served %v, closed %v", served != 1, odd.closed)
	}
}

func TestAccept_StoppingServerWithoutDescriptorsDoesNotSpin(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	ln := &listener{failures: 1000}
	if acceptAll(ctx, ln, slog.New(slog.DiscardHandler), nil); ln.failures == 0 {
		t.Error("it has tried a thousand times")
	}
}

func TestStop_HurriesConnectionsThenCutsThemOff(t *testing.T) {
	var none sync.WaitGroup
	fail := func() { t.Error("waitEnded closed connections, although none was open") }
	if err := waitEnded(t.Context(), &none, fail, fail); err != nil {
		t.Errorf("nothing to wait for: %v", err)
	}

	var running sync.WaitGroup
	running.Add(1)
	began := time.Now()
	if err := waitEnded(t.Context(), &running, running.Done, fail); err != nil || time.Since(began) < StopTimeout {
		t.Errorf("waitEnded returned %v after %v, want nil after at least %v", err, time.Since(began), StopTimeout)
	}

	running.Add(1)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := waitEnded(ctx, &running, func() {}, running.Done); !errors.Is(err, context.Canceled) {
		t.Errorf("cut off: %v", err)
	}
}

func (a *addressed) LocalAddr() net.Addr  { return a.local }
func (a *addressed) RemoteAddr() net.Addr { return a.remote }
func (a *addressed) Close() error         { a.closed = true; return nil }

var here, there = netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
