package transport

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests check that a node holds connections to a peer only while it has frames (one-way
// messages) to send. It normally has two: the main connection, and one for urgent frames such as
// heartbeats.
//
// startNode(t, b, n, options...) starts a real transport for node n on a loopback port, and
// registers it in the address book b. Node a sends and node z receives. z.waitFor(t, event, n)
// waits until z has recorded an event n times, and z.accepted counts its open incoming connections.
// The transport calls Options.Lost when queued frames may have been lost.

// shortUnusedTimeout makes a node close its connections to a peer after 5 ms without a frame.
func shortUnusedTimeout(l *Limits) { l.Keepalive, l.Unused = time.Millisecond, 5*time.Millisecond }

// A node closes its main and urgent connections to a peer that it is not using, and reconnects for
// the next frame. This must not count as an error or lose a frame.
func TestUnused_ConnectionsCloseAndTheNextFrameArrives(t *testing.T) {
	b := newAddrBook()
	var lost atomic.Int32
	a := startNode(t, b, 1, withLimits(shortUnusedTimeout), func(o *Options) {
		o.Lost = func(ring.NodeID) { lost.Add(1) }
	})
	z := startNode(t, b, 2)
	for round := 1; round <= 3; round++ {
		a.Send(z.id, fmt.Append(nil, round))
		// z records a frame from node 1 as "1: " followed by its payload.
		z.waitFor(t, fmt.Sprint("1: ", round), 1)
		suite.Eventually(t, "both connections to close", func() bool { return !a.peerStats(z.id).Connected && z.accepted() == 0 })
	}
	if s := a.peerStats(z.id); lost.Load() > 0 || s.Dropped > 0 || s.LastError != "" {
		t.Errorf("Lost was called %d times and peer stats = %+v, want no losses, dropped frames or errors",
			lost.Load(), s)
	}
}

// A node stops redialing a dead peer once it has no frames for it, and starts again when the next
// frame is sent.
func TestUnused_DeadPeerIsDialedOnlyWhenAFrameIsQueued(t *testing.T) {
	b := newAddrBook()
	var lastAttempt atomic.Pointer[time.Time]
	a := startNode(t, b, 1, withLimits(shortUnusedTimeout), func(o *Options) {
		o.Resolve = func(node ring.NodeID) (string, bool) {
			lastAttempt.Store(new(time.Now()))
			return b.resolve(node)
		}
	})
	z := startNode(t, b, 2)
	z.Close()
	a.Send(z.id, []byte("lost"))
	suite.Eventually(t, "the redialing to stop", func() bool {
		s := a.peerStats(z.id)
		// Resolve runs before every dial. If it has not run for five maximum backoff intervals, the
		// redialing has stopped.
		return s.Dropped == 1 && time.Since(*lastAttempt.Load()) > 5*a.limits.PauseMax
	})
	// Restart node 2 as a new process, which has a different boot ID.
	z = startNode(t, b, 2, withBoot(2))
	suite.Eventually(t, "a frame to arrive", func() bool {
		a.Send(z.id, []byte("again"))
		return z.count("1: again") > 0
	})
}
