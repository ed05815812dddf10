//go:build integration || long

package server_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/server"
	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/server/session"
	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests check how an idle event loop waits for I/O. On a cluster node with a single loop, and
// while a node is loading, the loop parks its goroutine in Go's network poller, which frees its
// processor for other goroutines. Parking requires a duplicate of the loop's epoll descriptor. On a
// standalone node that has finished loading, the loop blocks in epoll_wait instead.

// parkedLoops returns the number of event loops that are parked in Go's network poller, according
// to a dump of all goroutine stacks.
func parkedLoops() (n int) {
	buf := make([]byte, 4<<20)
	for stack := range strings.SplitSeq(string(buf[:runtime.Stack(buf, true)]), "\n\n") {
		if strings.Contains(stack, "[IO wait") && strings.Contains(stack, "(*loop).await") {
			n++
		}
	}
	return n
}

// epollDescriptors returns the number of epoll descriptors that the process has open.
func epollDescriptors(t *testing.T) int {
	_, targets := openDescriptors(t)
	return strings.Count(strings.Join(targets, " "), "[eventpoll]")
}

// onOneLoop serves h with a single event loop. It returns a function that wakes the loop by sending
// a PING.
func onOneLoop(t *testing.T, h *harness.Harness) (ping func()) {
	h.Server.SetDriver(netloop.New(h.Server.DriverOptions(session.ClientPort), 1))
	listen(h, "loops")
	c := dialRESP(h)
	return func() { c.Want("+PONG", "PING") }
}

func TestEventLoop_ParksWhileIdleInACluster(t *testing.T) {
	h, _ := harness.NewWithPeer(t, harness.Options{Server: func(o *server.Options) { withProxy(t, o) }})
	before := epollDescriptors(t)
	ping := onOneLoop(t, h)
	for range 3 {
		suite.Eventually(t, "the loop is parked", func() bool { return parkedLoops() > 0 })
		ping()
	}
	stop(h, harness.Timeout)
	if after := epollDescriptors(t); after > before {
		t.Errorf("epoll descriptors leaked: %d before Start, %d after Stop", before, after)
	}
}

func TestEventLoop_ParksOnlyDuringLoadingOnASingleNode(t *testing.T) {
	h := harness.New(t, harness.Options{})
	loading := beforeLoad(h)
	ping := onOneLoop(t, h)
	suite.Eventually(t, "the loop is parked", func() bool { return parkedLoops() > 0 })
	// After loading, the loop must close its duplicate descriptor the next time that it wakes.
	during := epollDescriptors(t)
	if err := loading.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	ping()
	suite.Eventually(t, "the loop has left Go's poller", func() bool { return epollDescriptors(t) < during })
}
