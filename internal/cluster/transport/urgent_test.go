package transport

import (
	"bytes"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// Urgent frames, such as Raft heartbeats, use a separate connection. They must arrive even while
// the main connection is blocked.
//
// Nodes a and z are real transports on the loopback interface, with IDs 1 and 2, that find each
// other through the address book b. z.frames installs z's handler for incoming frames, z.add
// records an event, and z.waitFor(t, event, 1) waits until that event has been recorded once.
func TestUrgentFrames_DoNotWaitBehindOthers(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1)
	z := startNode(t, b, 2)
	// The urgent connection is dialed only after the main one is up. Until then, SendUrgent would
	// fall back to the main connection.
	sendUntilReceived(t, a, z, "first")
	suite.Eventually(t, "a connection for urgent frames", func() bool { return a.knownPeer(z.id).urgent.isOpen() })
	unblock := make(chan struct{})
	stuck := make(chan struct{}, 1)
	release := sync.OnceFunc(func() { close(unblock) })
	defer release() // also on failure, because Close waits for the Handler
	z.frames(func(_ ring.NodeID, frame []byte) {
		if len(frame) < 1<<20 {
			z.add(string(frame))
			return
		}
		select {
		case stuck <- struct{}{}:
		default:
		}
		<-unblock
	})
	// The Handler blocks on the first large frame, so nothing more is read from the main
	// connection, and the frames that follow fill the socket buffers. The urgent frame must still
	// get through.
	large := bytes.Repeat([]byte{1}, 32<<20)
	a.Send(z.id, large)
	<-stuck
	a.Send(z.id, large)
	a.Send(z.id, []byte("behind"))
	// The two parts are concatenated into a single frame.
	a.SendUrgent(z.id, []byte("heart"), []byte("beat"))
	z.waitFor(t, "heartbeat", 1)
	if z.count("behind") > 0 {
		t.Error("an ordinary frame was delivered while the main connection should have been blocked")
	}
	release()
	z.waitFor(t, "behind", 1)
}

// Small urgent frames bypass the queue, and responses return on the connection of their request. When
// the receiver pauses, the socket buffers fill up in the middle of a frame, and later frames are
// queued. Every frame must still arrive intact.
func TestUrgentFrames_ArriveIntactWhetherQueuedOrNot(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1)
	z := startNode(t, b, 2)
	sendUntilReceived(t, a, z, "first")
	sendUntilReceived(t, z, a, "first")
	suite.Eventually(t, "both urgent connections", func() bool {
		return a.knownPeer(z.id).urgent.conn.Load() != nil && z.knownPeer(a.id).urgent.conn.Load() != nil
	})
	const frames = 600
	rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
	var sent, echoed atomic.Int64
	allSent := make(chan struct{})
	z.frames(func(from ring.NodeID, frame []byte) {
		if frame[0] == 0 {
			<-allSent
			z.SendUrgent(from, frame)
		}
	})
	a.frames(func(_ ring.NodeID, frame []byte) {
		if frame[0] == 0 {
			echoed.Add(int64(len(frame)))
		}
	})
	for range frames {
		size := 1 + rng.IntN(directBytes)
		a.SendUrgent(z.id, make([]byte, size))
		sent.Add(int64(size))
	}
	close(allSent)
	suite.Eventually(t, "the echo of every frame", func() bool { return echoed.Load() == sent.Load() })
}

// isOpen reports whether q accepts frames. An urgent queue does so only while its connection is up.
func (q *queue) isOpen() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.open
}
