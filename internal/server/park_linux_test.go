//go:build integration || long

package server

import (
	"io"
	"runtime"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/server/netloop"
	"github.com/prakashpandey/vegadb/internal/server/session"
)

// parkedLoops returns the number of event loops that wait in Go's network poller.
func parkedLoops() (n int) {
	buf := make([]byte, 4<<20)
	for stack := range strings.SplitSeq(string(buf[:runtime.Stack(buf, true)]), "\n\n") {
		if strings.Contains(stack, "[IO wait") && strings.Contains(stack, "(*loop).await") {
			n++
		}
	}
	return n
}

func epollDescriptors(t *testing.T) int {
	_, targets := openDescriptors(t)
	return strings.Count(strings.Join(targets, " "), "[eventpoll]")
}

// onOneLoop serves h with one event loop, and returns a function that makes it take a turn.
func onOneLoop(t *testing.T, h *harness) (ping func()) {
	h.srv.driver = netloop.New(h.srv.Shared.DriverOptions(session.ClientPort), 1)
	h.listen("loops")
	conn := h.dial()
	return func() {
		write(t, conn, "PING\r\n")
		if _, err := io.ReadFull(conn, make([]byte, len("+PONG\r\n"))); err != nil {
			t.Fatal(err)
		}
	}
}

func TestEventLoop_OfAClusterKeepsNoProcessorWhileIdle(t *testing.T) {
	h, _ := clustered(t, harnessOptions{server: func(o *Options) { withProxy(t, o) }})
	before := epollDescriptors(t)
	ping := onOneLoop(t, h)
	for range 3 {
		h.await("the loop is parked", func() bool { return parkedLoops() > 0 })
		ping()
	}
	h.stop(timeout)
	if after := epollDescriptors(t); after > before {
		t.Errorf("%d epoll descriptors before, %d after", before, after)
	}
}

func TestEventLoop_OfASingleNodeParksOnlyWhileDataIsLoaded(t *testing.T) {
	h := newHarness(t, harnessOptions{})
	loading := h.beforeLoad()
	ping := onOneLoop(t, h)
	h.await("the loop is parked", func() bool { return parkedLoops() > 0 })
	during := epollDescriptors(t)
	if err := loading.Load(t.Context()); err != nil {
		t.Fatal(err)
	}
	ping()
	h.await("the loop has left Go's poller", func() bool { return epollDescriptors(t) < during })
}
