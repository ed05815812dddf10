//go:build integration || long

package app_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
)

// This file tests that a router bounds the memory and requests that a client can consume, and that
// it shuts down gracefully. A router is a proxy that stores no data and forwards each request to
// the partition (shard) that owns its key. A connection's request window is the number of requests
// that the router forwards for it at a time.
//
// The tests use these helpers:
//   - startRouter(t, f, changes...) starts a router, with optional changes to its settings, in
//     front of f, an in-memory fake cluster with 16 partitions. f.data holds its keys, and
//     f.keyIn(p, i) returns the i-th test key in partition p.
//   - A blocker b simulates a slow cluster. b.install(f, match) makes the fake hold every request
//     with a matching command, b.wait waits until one more command is being held, and
//     close(b.release) lets them all proceed.
//   - On a connection from dial, c.Send and c.SendAll send commands without waiting, and c.Next
//     returns the next reply as text, such as "OK", "(nil)" or "[a b]". c.Want(reply, command)
//     sends a command and checks its reply.
//   - bubble.Test runs a test with a fake clock and a simulated network, so waiting takes no real
//     time.
//
// In the router's statistics, InFlight counts unfinished requests, and OutputBytes is the size of
// the replies that have not been sent yet.

// wantClosedFor waits until the router has closed its only connection for the given reason and has
// released all of that connection's requests and replies.
func (r *testRouter) wantClosedFor(reason metrics.CloseReason) {
	r.t.Helper()
	r.eventually("a connection is closed with reason "+reason.String(), func() bool {
		return r.Server().Stats.Snapshot().Closed[reason.String()] == 1
	})
	r.eventually("the connection's requests and replies are released", func() bool {
		st := r.Server().Stats.Snapshot()
		return st.InFlight == 0 && st.OutputBytes == 0
	})
}

// A connection must survive the idle timeout while its request is pending. It is closed only once
// it has been idle after the reply.
func TestLimits_ClientThatWaitsForAReplyIsNotIdle(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newFakeProxyClient(t)
		b := newBlocker()
		b.install(f, func([]string) bool { return true })
		r := startRouter(t, f, func(s *config.Router) { s.Front.IdleTimeout = 3 * time.Second })
		c := r.dial()
		c.Send("GET k")
		b.wait(t)
		select { // wait past the idle timeout
		case <-time.After(4 * time.Second):
		case <-t.Context().Done():
		}
		close(b.release)
		if got := c.Next(); got != "(nil)" {
			t.Errorf("delayed GET = %q, want (nil)", got)
		}
		c.WantClosed()
	})
}

// largeValues stores n keys with 1 MiB values in f, and returns a pipeline that reads them all.
func largeValues(f *fakeProxyClient, n int) []byte {
	var pipeline bytes.Buffer
	for i := range n {
		// Put consecutive keys in different partitions, so that their reads do not wait for each
		// other.
		key := f.keyIn(i%f.slots.Len(), i)
		f.data[key] = strings.Repeat("x", 1<<20)
		fmt.Fprintf(&pipeline, "GET %s\r\n", key)
	}
	return pipeline.Bytes()
}

// withSmallOutputLimit lowers the router's output limit to 16 MiB, which holds only a few large
// values.
func withSmallOutputLimit(s *config.Router) {
	s.Front.MaxValueBytes = 1 << 20
	s.Front.OutputLimit = 16 << 20
	s.Front.BufferLimit = 128 << 20
}

// This test uses a fake clock. With a real clock, a busy machine could stall the reader long enough
// for the router to treat it as a client that has stopped reading.
func TestLimits_ManyConcurrentLargeReadsAreThrottledAndNotDisconnected(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		f := newFakeProxyClient(t)
		pipeline := largeValues(f, 100)
		r := startRouter(t, f, withSmallOutputLimit)
		c := r.dial()
		go c.Write(pipeline)
		for i := range 100 {
			if got := c.Next(); len(got) != 1<<20 {
				t.Fatalf("reply %d has %d bytes, want 1 MiB", i, len(got))
			}
			if buffered := r.Server().Stats.Snapshot().OutputBytes; buffered > 16<<20 {
				t.Fatalf("OutputBytes = %d, want at most 16 MiB", buffered)
			}
		}
	})
}

// Replies are sent in order, so large replies pile up behind a slow first request. The router must
// stop forwarding the connection's requests instead of buffering without bound, and must keep
// serving other connections.
func TestLimits_LargeRepliesBehindASlowRequestFillTheWindow(t *testing.T) {
	t.Parallel()
	f := newFakeProxyClient(t)
	pipeline := largeValues(f, 40)
	b := newBlocker()
	b.install(f, func(args []string) bool { return args[1] == f.keyIn(0, 0) })
	r := startRouter(t, f, withSmallOutputLimit)
	c := r.dial()
	go c.Write(pipeline)
	b.wait(t)
	r.eventually("the first window of replies is buffered", func() bool {
		// The window holds eight requests. The first is blocked, and each of the other seven has a
		// 1 MiB reply.
		return r.Server().Stats.Snapshot().OutputBytes >= 7<<20
	})
	other := r.dial()
	// Give the router a chance to forward more requests, which it must not do.
	for range 200 {
		other.Want(nil, "GET small")
	}
	if buffered := r.Server().Stats.Snapshot().OutputBytes; buffered > 8<<20 {
		t.Errorf("OutputBytes = %d, want at most 8 MiB", buffered)
	}
	close(b.release)
	for i := range 40 {
		if got := c.Next(); len(got) != 1<<20 {
			t.Fatalf("reply %d has %d bytes, want 1 MiB", i, len(got))
		}
	}
}

// A client requests 100 MiB and reads none of it. The router must stay within its output limit and
// keep serving other clients.
func TestLimits_LargeUnreadRepliesAreBounded(t *testing.T) {
	f := newFakeProxyClient(t)
	pipeline := largeValues(f, 100)
	r := startRouter(t, f, withSmallOutputLimit)
	c := r.dial()
	go c.Write(pipeline)
	r.eventually("the router is waiting for the client to read", func() bool {
		return r.Server().Stats.Snapshot().InFlight == 0 && r.Server().Stats.Snapshot().OutputBytes > 1<<20
	})
	if buffered := r.Server().Stats.Snapshot().OutputBytes; buffered > 16<<20 {
		t.Errorf("OutputBytes = %d, want at most 16 MiB", buffered)
	}
	r.dial().Want("+PONG", "PING")
	// Close the client first. Otherwise the router could start more of its requests during
	// shutdown.
	c.Close()
	r.eventually("the connection's requests have finished", func() bool {
		stats := r.Server().Stats.Snapshot()
		return stats.InFlight == 0 && stats.OutputBytes == 0
	})
}

// A run of small replies lets the connection's request window grow. When many large replies then
// arrive together, they exceed output-limit and the router must close the connection.
func TestLimits_ExceedingOutputLimitClosesConnection(t *testing.T) {
	t.Parallel()
	f := newFakeProxyClient(t)
	pipeline := largeValues(f, 60)
	b := newBlocker()
	b.install(f, func(args []string) bool { return args[1] != "small" })
	r := startRouter(t, f, withSmallOutputLimit)
	c := r.dial()
	go c.SendAll(slices.Repeat([]string{"GET small"}, 2000)...)
	for range 2000 {
		c.Next()
	}
	go c.Write(pipeline)
	// Wait until all 60 reads are in flight, and then let their 60 MiB of replies arrive together.
	for range 60 {
		b.wait(t)
	}
	close(b.release)
	r.wantClosedFor(metrics.ClosedOutputLimit)
	r.eventually("the reason is logged", func() bool {
		return strings.Contains(r.log.String(), "output-limit is 16777216")
	})
}

// The router stops reading from a connection when too much input is queued behind a slow request.
// It must resume afterward and reply to every command.
func TestLimits_PipelineBehindASlowRequestIsBounded(t *testing.T) {
	f := newFakeProxyClient(t)
	b := newBlocker()
	b.install(f, func([]string) bool { return true })
	r := startRouter(t, f)
	c := r.dial()
	const n = 100_000
	go io.WriteString(c, "GET slow\r\n"+strings.Repeat("PING\r\n", n))
	b.wait(t)
	close(b.release)
	if got := c.Next(); got != "(nil)" {
		t.Errorf("delayed GET = %q, want (nil)", got)
	}
	for range n {
		if got := c.Next(); got != "PONG" {
			t.Fatalf("PING = %q, want PONG", got)
		}
	}
}

func TestLimits_PeerThatDoesNotReadIsDisconnected(t *testing.T) {
	t.Parallel()
	f := newFakeProxyClient(t)
	f.data["big"] = strings.Repeat("x", 1<<20)
	r := startRouter(t, f, func(s *config.Router) { s.Front.WriteTimeout = 200 * time.Millisecond })
	c := r.dial()
	c.SendAll(slices.Repeat([]string{"GET big"}, 64)...)
	r.wantClosedFor(metrics.ClosedWriteTimeout)
}

func TestLimits_SlowReaderGetsEveryReply(t *testing.T) {
	f := newFakeProxyClient(t)
	f.data["big"] = strings.Repeat("x", 1<<20)
	r := startRouter(t, f)
	c := r.dial()
	const n = 50
	go func() {
		for range n {
			io.WriteString(c, "GET big\r\n")
		}
	}()
	for i := range n {
		if got := c.Next(); len(got) != 1<<20 {
			t.Fatalf("reply %d has %d bytes, want 1 MiB", i, len(got))
		}
	}
}

// All connections share one limit on in-flight requests. A connection that is waiting for capacity
// must not block commands that the router handles locally for other connections.
func TestLimits_RequestsInFlightAreBounded(t *testing.T) {
	f := newFakeProxyClient(t)
	b := newBlocker()
	b.install(f, func(args []string) bool { return args[0] == "SET" })
	r := startRouter(t, f, func(s *config.Router) { s.MaxRequests = 3 })
	// One connection sends ten writes, of which only three may reach the cluster.
	greedy := r.dial()
	for i := range 10 {
		greedy.Send(fmt.Sprintf("SET k%d v", i))
	}
	for range 3 {
		b.wait(t)
	}
	other := r.dial()
	other.SendAll("PING", "GET k")
	if got := other.Next(); got != "PONG" {
		t.Errorf("PING on another connection = %q, want PONG", got)
	}
	if n := f.maxRunning.Load(); n > 3 {
		t.Errorf("peak concurrent requests = %d, want at most 3", n)
	}
	close(b.release)
	for range 10 {
		greedy.Next()
	}
	other.Next()
	if n := f.maxRunning.Load(); n > 3 {
		t.Errorf("peak concurrent requests = %d, want at most 3", n)
	}
}

func TestLimits_PeerThatHalfClosesGetsEveryReply(t *testing.T) {
	f := newFakeProxyClient(t)
	b := newBlocker()
	b.install(f, func([]string) bool { return true })
	c := startRouter(t, f).dial()
	c.SendAll("SET k v", "GET k", "PING")
	// Close only the sending side. The replies must arrive before the router closes the other side.
	c.Conn.(orderedConn).Conn.(*net.TCPConn).CloseWrite()
	b.wait(t)
	close(b.release)
	for _, want := range []string{"OK", "v", "PONG"} {
		if got := c.Next(); got != want {
			t.Errorf("reply = %q, want %q", got, want)
		}
	}
	c.WantClosed()
}

// Commands that the router has already received must still be executed after the client resets its
// connection.
func TestLimits_ResetConnectionFinishesItsCommands(t *testing.T) {
	f := newFakeProxyClient(t)
	b := newBlocker()
	b.install(f, func([]string) bool { return true })
	r := startRouter(t, f)
	c := r.dial()
	c.SendAll("SET k v", "PING", "SET k w", "PING", "SET k last")
	b.wait(t)
	// With a linger time of 0, Close sends a TCP reset.
	c.Conn.(orderedConn).Conn.(*net.TCPConn).SetLinger(0)
	c.Close()
	close(b.release)
	r.eventually("no requests or connections remain", func() bool {
		return r.Server().Stats.Snapshot().InFlight == 0 && r.connections() == 0
	})
	r.dial().Want("last", "GET k")
}

func TestClose_DrainsInFlightRequestsAndStopsAccepting(t *testing.T) {
	t.Parallel()
	f := newFakeProxyClient(t)
	b := newBlocker()
	b.install(f, func(args []string) bool { return args[0] == "SET" })
	r := startRouter(t, f)
	c := r.dial()
	idle := r.dial()
	idle.Want("+PONG", "PING")
	c.SendAll("SET k v", "GET k")
	b.wait(t)
	// Start the shutdown while the SET is blocked. The idle connection and the listener must close
	// right away.
	closed := make(chan error, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
		defer cancel()
		closed <- r.Close(ctx)
	}()
	idle.WantClosed()
	r.eventually("new connections are refused", func() bool {
		conn, err := net.Dial("tcp", r.Addr())
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
	if s := r.State(); !s.Stopping {
		t.Errorf("State() = %+v, want Stopping", s)
	}
	close(b.release)
	// The busy connection must receive both replies before it is closed.
	for _, want := range []string{"OK", "v"} {
		if got := c.Next(); got != want {
			t.Errorf("reply = %q, want %q", got, want)
		}
	}
	c.WantClosed()
	if err := <-closed; err != nil {
		t.Error(err)
	}
}

func TestClose_DoesNotWaitForever(t *testing.T) {
	f := newFakeProxyClient(t)
	b := newBlocker()
	b.install(f, func([]string) bool { return true })
	r := startRouter(t, f)
	c := r.dial()
	c.Send("SET k v")
	b.wait(t)
	ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
	defer cancel()
	if err := r.Close(ctx); err == nil {
		t.Error("Close() = nil with a request still in flight, want an error")
	}
	r.aborted = true
	c.WantClosed()
}
