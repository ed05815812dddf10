//go:build integration || long

package app_test

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/prakashpandey/vegadb/internal/app"
	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/proxy"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/resptest"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file holds the shared harness for testing a router, the proxy that stores no data and
// forwards clients' requests to a cluster. A typical test calls startRouter with a fake cluster,
// opens a Redis connection with dial, and checks the replies.
//
// bubble.Network and bubble.Dial use a simulated network if the test runs in virtual time under
// bubble.Test, and the real network otherwise.

func TestMain(m *testing.M) {
	// These tests mostly wait, so run at least eight in parallel however few cores there are.
	suite.SetParallelism(8)
	suite.ReduceGCFrequency()
	goleak.VerifyTestMain(m)
}

// waitLimit is how long these tests wait for an expected event before they fail.
const waitLimit = time.Minute

// logBuffer collects a router's log output. It is safe for concurrent use.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.String()
}

// testRouter wraps a router under test, which may be connected to a fake or a real cluster.
type testRouter struct {
	*app.Router
	t   testing.TB
	log *logBuffer
	// aborted is set by tests that close the router with requests still in flight. It skips the
	// final check that the router's counters have returned to zero.
	aborted bool
}

// startRouter starts a router on a free loopback port in front of the fake cluster b, and waits for
// it to become ready. If b is nil, every connection attempt fails and startRouter does not wait.
// The router is stopped when the test ends.
func startRouter(t testing.TB, b proxy.Client, change ...func(*config.Router)) *testRouter {
	t.Helper()
	open := func(context.Context) (proxy.Client, error) {
		if b == nil {
			return nil, errors.New("no cluster in this test")
		}
		return b, nil
	}
	// The address "fake:1" is a placeholder that is never dialed, because open supplies the
	// connection.
	r := launch(t, app.RouterTo(open, 10*time.Millisecond), "fake:1", change)
	if b != nil {
		r.eventually("the router has connected to the cluster", func() bool { return r.State().Ready })
	}
	return r
}

// withShortTimeout is an option for tests in which the router retries a request until it times out.
func withShortTimeout(c *config.Router) { c.RequestTimeout = 300 * time.Millisecond }

// launch starts a router on the test's network without waiting for it to connect to its cluster.
// When the test ends, it closes the router and checks that no requests, replies or connections have
// leaked.
func launch(t testing.TB, o app.RouterOptions, cluster string, change []func(*config.Router)) *testRouter {
	t.Helper()
	s := config.DefaultRouter()
	s.Front.Addr = "127.0.0.1:0"
	s.Front.AdminAddr = ""
	s.Cluster = cluster
	for _, f := range change {
		f(&s)
	}
	log := &logBuffer{}
	o.Settings = s
	o.Network = bubble.Network(t)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.NewTextHandler(log, nil)))
	r, err := app.StartRouter(o)
	if err != nil {
		t.Fatal(err)
	}
	tr := &testRouter{Router: r, t: t, log: log}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
		defer cancel()
		if err := r.Close(ctx); err != nil {
			t.Errorf("Close() = %v, want nil", err)
		}
		if tr.aborted {
			return
		}
		if n := r.Server().Stats.Snapshot().InFlight; n != 0 {
			t.Errorf("InFlight after Close = %d, want 0", n)
		}
		if n := r.Server().Stats.Snapshot().OutputBytes; n != 0 {
			t.Errorf("OutputBytes after Close = %d, want 0", n)
		}
		for p := range metrics.Protocols {
			if n := r.Server().Stats.Snapshot().Connections[p.String()]; n != 0 {
				t.Errorf("%d %s connections are still counted after Close, want 0", n, p)
			}
		}
	})
	return tr
}

// eventually waits until cond returns true, and fails the test if it never does.
func (r *testRouter) eventually(what string, cond func() bool) {
	r.t.Helper()
	suite.Eventually(r.t, what, cond)
}

// connections returns the number of open client connections.
func (r *testRouter) connections() (n int64) {
	for _, open := range r.Server().Stats.Snapshot().Connections {
		n += open
	}
	return n
}

// orderedConn prevents false reports from the race detector. The detector cannot see that the
// router handles a request after the test writes it and before the test reads the reply, because it
// does not track the router's raw system calls. Both this connection and the fake cluster therefore
// increment the atomic counter "ordering", which creates the missing happens-before edges.
type orderedConn struct{ net.Conn }

func (c orderedConn) Write(p []byte) (int, error) {
	ordering.Add(1)
	return c.Conn.Write(p)
}

func (c orderedConn) Read(p []byte) (int, error) {
	defer ordering.Add(1)
	return c.Conn.Read(p)
}

// dial opens a RESP connection to the router. It is closed when the test ends.
func (r *testRouter) dial() *resptest.Client {
	r.t.Helper()
	conn, err := bubble.Dial(r.t, r.Addr())
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { conn.Close() })
	return resptest.New(r.t, orderedConn{conn})
}
