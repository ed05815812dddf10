package transport

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests exchange frames (one-way, best-effort messages) between real transports over the
// loopback interface. startNode(t, b, n, options...) starts node n and registers it in the address
// book b. By convention, a is the sending node and z is the receiving node.
//
// Each node records its Handler calls as strings: "1 up 2" means that node 1 connected with boot ID
// 2 (which identifies its process), "1: text" is a frame from it, and "1 down" is its
// disconnection. z.waitFor(t, event, n) waits until an event has occurred n times, and z.frames
// replaces the recording of frames with a callback. sendUntilReceived resends a frame until it has
// been recorded. Node "ee" is a raw connection driven by the test.

func TestFrames_ArriveIntactAndInOrder(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1)
	z := startNode(t, b, 2)
	const frames = 20000
	var mu sync.Mutex
	var next uint64
	var mismatch string
	z.frames(func(from ring.NodeID, frame []byte) {
		mu.Lock()
		defer mu.Unlock()
		// Frame n consists of its 8-byte number followed by n%1000 copies of 'x'.
		n := binary.LittleEndian.Uint64(frame)
		if from != a.id || n != next || len(frame) != 8+int(n%1000) || bytes.ContainsFunc(frame[8:], func(r rune) bool { return r != 'x' }) {
			mismatch = fmt.Sprintf("received frame %d with %d bytes, want frame %d with its original contents",
				n, len(frame), next)
		}
		next = n + 1
	})
	filler := []byte(strings.Repeat("x", 1000))
	for i := range uint64(frames) {
		header := binary.LittleEndian.AppendUint64(nil, i)
		suite.Eventually(t, "space in the queue", func() bool { return a.SendParts(z.id, header, filler[:i%1000]) })
	}
	suite.Eventually(t, "the last frame", func() bool {
		mu.Lock()
		defer mu.Unlock()
		return next == frames || mismatch != ""
	})
	if mismatch != "" {
		t.Fatal(mismatch)
	}
	suite.Eventually(t, "the statistics", func() bool { return a.peerStats(z.id).SentFrames == frames })
	s := a.peerStats(z.id)
	r := z.peerStats(a.id)
	if !s.Connected || s.QueueBytes != 0 || r.ReceivedFrames != frames || !r.Incoming {
		t.Errorf("sender stats = %+v, receiver stats = %+v; want a live connection, an empty queue and all "+
			"frames received", s, r)
	}
}

// Small batches bypass the queue. They must not overtake a queued frame, or a frame that filled the
// socket buffer while the receiver was paused.
func TestFrames_BatchesArriveInOrderWhetherQueuedOrNot(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1)
	z := startNode(t, b, 2)
	sendUntilReceived(t, a, z, "first")
	const frames = 1000
	resume := make(chan struct{})
	var next atomic.Uint64
	z.frames(func(_ ring.NodeID, frame []byte) {
		if string(frame) == "first" {
			return
		}
		<-resume
		if got, want := binary.LittleEndian.Uint64(frame), next.Add(1)-1; got != want {
			t.Errorf("received frame %d, want frame %d", got, want)
		}
	})
	rng := rand.New(rand.NewPCG(suite.Seed(t), 0))
	filler := make([]byte, directBytes+directBytes/16) // some frames are too large to bypass the queue
	for i := range uint64(frames) {
		if i == frames/2 {
			close(resume)
		}
		header := binary.LittleEndian.AppendUint64(nil, i)
		if !a.SendBatch(z.id, header, filler[:rng.IntN(len(filler))]) {
			t.Errorf("SendBatch() of frame %d = false, want true", i)
		}
	}
	suite.Eventually(t, "the last frame", func() bool { return next.Load() == frames })
}

func TestFrames_LargeFrameArrivesBetweenOthersAndIsNotCopied(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1)
	z := startNode(t, b, 2)
	sendUntilReceived(t, a, z, "first")
	data := bytes.Repeat([]byte("x"), 3<<20)
	a.Send(z.id, []byte("before"))
	if !a.SendLarge(z.id, []byte("head "), data) {
		t.Fatal("SendLarge() = false, want true")
	}
	q := &a.knownPeer(z.id).queue
	q.mu.Lock()
	n := q.inUse
	q.mu.Unlock()
	// Copying the data would take 48 buffers, so allow only a quarter of that.
	if n > len(data)/chunkSize/4 { // the small frames may still occupy a few buffers
		t.Errorf("the queue uses %d buffers of %d bytes, so the large frame was copied", n, chunkSize)
	}
	a.Send(z.id, []byte("behind"))
	z.waitFor(t, "1: behind", 1)
	if z.count("1: before") != 1 || z.count("1: head "+string(data)) != 1 {
		t.Error("the large frame or the frame before it did not arrive intact exactly once")
	}
}

func TestFrames_SizeLimitIsInclusive(t *testing.T) {
	b := newAddrBook()
	small := withLimits(func(l *Limits) { l.FrameBytes, l.QueueBytes, l.OfflineBytes = 3<<20, 1<<20, 1<<10 })
	a := startNode(t, b, 1, small)
	z := startNode(t, b, 2, small)
	got := make(chan []byte, 1)
	z.frames(func(_ ring.NodeID, frame []byte) { got <- bytes.Clone(frame) })
	want := make([]byte, 3<<20)
	for i := range want {
		want[i] = byte(i * 31)
	}
	if !a.Send(z.id, want) {
		t.Fatal("Send() of a maximum-size frame to an empty queue = false, want true")
	}
	if a.Send(z.id, append(want, 0)) || a.Send(z.id, nil) {
		t.Error("Send() of an oversized or empty frame = true, want false")
	}
	if !bytes.Equal(<-got, want) {
		t.Error("the received frame differs from the frame that was sent")
	}
}

func TestSend_NeverBlocksAndDropsWhenTheQueueIsFull(t *testing.T) {
	b := newAddrBook()
	// The queue may fill up before the connection is established, so set both limits.
	a := startNode(t, b, 1, withLimits(func(l *Limits) { l.QueueBytes, l.OfflineBytes = 1<<20, 1<<20 }))
	z := startNode(t, b, 2)
	release := make(chan struct{})
	z.frames(func(ring.NodeID, []byte) { <-release })
	frame := make([]byte, 10<<10)
	suite.Eventually(t, "a full queue", func() bool {
		for range 20 { // send a fifth of the queue at a time, so that the socket buffers fill first
			a.Send(z.id, frame)
		}
		return !a.Send(z.id, frame) && a.peerStats(z.id).Connected
	})
	if s := a.peerStats(z.id); s.Dropped == 0 || s.QueueBytes > 1<<20 {
		t.Errorf("peer stats = %+v, want dropped frames and at most 1 MiB queued", s)
	}
	close(release)
	suite.Eventually(t, "space in the queue", func() bool { return a.Send(z.id, frame) })
}

func TestFrames_SendingFailsForNodesWithoutAnAddress(t *testing.T) {
	a := startNode(t, newAddrBook(), 1)
	if a.Send(nodeID(9), []byte("x")) || a.Send(a.id, []byte("x")) {
		t.Error("Send() to an unknown node or to the local node = true, want false")
	}
	if err := a.SendSnapshot(t.Context(), nodeID(9), nil, 0, strings.NewReader(""), nil); err == nil || !strings.Contains(err.Error(), "address of this node is unknown") {
		t.Errorf("SendSnapshot() to an unknown node = %v, want ErrUnknownNode", err)
	}
	if _, err := a.CallNode(t.Context(), nodeID(9), 1, nil); err == nil || !strings.Contains(err.Error(), "address of this node is unknown") {
		t.Errorf("CallNode() to an unknown node = %v, want ErrUnknownNode", err)
	}
}

func TestFrames_FlowAgainAfterAPeerRestartsAtAnotherAddress(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1)
	z := startNode(t, b, 2)
	sendUntilReceived(t, a, z, "before")
	z.Close()
	suite.Eventually(t, "the disconnect to be detected", func() bool { return !a.peerStats(z.id).Connected })
	restarted := startNode(t, b, 2, withBoot(2)) // listens on a different port
	sendUntilReceived(t, a, restarted, "after")
	sendUntilReceived(t, restarted, a, "back")
	// Node 1 must see node 2 connect with its new boot ID.
	a.waitFor(t, "2 up 2", 1)
}

func TestDialRequests_ReportsEachRecoveryOfTheMainConnectionOnce(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1)
	z := startNode(t, b, 2, func(o *Options) { o.Requests = func(net.Conn) {} })
	c, err := a.DialRequests(t.Context(), z.id)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	monitored := c.(network.MonitoredConn)
	sendUntilReceived(t, a, z, "before")
	if monitored.PathRecovered() {
		t.Error("the first main connection was reported as a recovery")
	}
	z.Close()
	sendUntilReceived(t, a, startNode(t, b, 2, withBoot(2)), "after")
	if first, second := monitored.PathRecovered(), monitored.PathRecovered(); !first || second {
		t.Errorf("PathRecovered() = %v and then %v, want true and then false", first, second)
	}
}

// A node that is backing off after a failed dial, here for an hour, redials as soon as the peer
// connects to it.
func TestFrames_PeerThatConnectsIsDialedImmediately(t *testing.T) {
	b := newAddrBook()
	slow := withLimits(func(l *Limits) { l.PauseMin, l.PauseMax = time.Hour, time.Hour })
	a := startNode(t, b, 1, slow)
	b.set(nodeID(2), unusedAddr(t))
	a.Send(nodeID(2), []byte("lost"))
	suite.Eventually(t, "a failed dial", func() bool { return a.peerStats(nodeID(2)).LastError != "" })
	z := startNode(t, b, 2)
	sendUntilReceived(t, z, a, "I am here")
	sendUntilReceived(t, a, z, "then I need not wait an hour")
}

// unusedAddr returns a loopback address that nothing is listening on.
func unusedAddr(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return l.Addr().String()
}

func TestFrames_UpAndDownAlternate(t *testing.T) {
	b := newAddrBook()
	z := startNode(t, b, 2)
	for boot := range uint64(5) {
		a := startNode(t, b, 1, withBoot(boot+1))
		sendUntilReceived(t, a, z, fmt.Sprint("boot ", boot))
		a.Close()
	}
	z.waitFor(t, "1 down", 5)
	up := false
	for line := range strings.Lines(z.all()) {
		// Only the events for frames contain a colon. All others are PeerUp or PeerDown.
		switch isUp := strings.Contains(line, "up"); {
		case strings.Contains(line, ":"):
			if !up {
				t.Fatalf("a frame was delivered while the peer was down; events:\n%s", z.all())
			}
		case isUp == up:
			t.Fatalf("PeerUp and PeerDown did not alternate; events:\n%s", z.all())
		default:
			up = isUp
		}
	}
}

func TestFrames_SilentPeerIsNoticedByBothSides(t *testing.T) {
	b := newAddrBook()
	quick := withLimits(func(l *Limits) { l.Keepalive, l.Idle = 10*time.Millisecond, 100*time.Millisecond })

	// Accepting side: the peer completes the handshake and then goes silent.
	z := startNode(t, b, 2, quick)
	c := dialRaw(t, z.Addr())
	if a := handshake(t, c, validHello(z, purposeFrames)); a.code != 0 {
		t.Fatalf("the hello was rejected: %s", a.text)
	}
	z.waitFor(t, "ee down", 1)
	if _, err := io.Copy(io.Discard, c); err != nil {
		t.Errorf("reading from the idle connection returned %v, want a clean close", err)
	}

	// Dialing side: the peer accepts the hello and then goes silent.
	silentPeer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var conns sync.WaitGroup
	conns.Go(func() {
		for {
			c, err := silentPeer.Accept()
			if err != nil {
				return
			}
			conns.Go(func() {
				defer c.Close()
				if _, err := readHello(c); err == nil {
					c.Write((&helloReply{version: clusterversion.Oldest, node: nodeID(3),
						cluster: testCluster}).append(nil))
					io.Copy(io.Discard, c)
				}
			})
		}
	})
	b.set(nodeID(3), silentPeer.Addr().String())
	z.Send(nodeID(3), []byte("anybody there?"))
	suite.Eventually(t, "the idle timeout", func() bool {
		return strings.Contains(z.peerStats(nodeID(3)).LastError, "timeout")
	})
	z.Close()
	silentPeer.Close()
	conns.Wait()
}

func TestFrames_ConnectionWithoutTrafficStaysUp(t *testing.T) {
	b := newAddrBook()
	quick := withLimits(func(l *Limits) { l.Keepalive, l.Idle = 5*time.Millisecond, 2*time.Second })
	a := startNode(t, b, 1, quick)
	z := startNode(t, b, 2, quick)
	sendUntilReceived(t, a, z, "once")
	// Wait for about 20 keepalives, each of which is a bare frame header.
	before := z.peerStats(a.id).ReceivedBytes
	suite.Eventually(t, "keepalives", func() bool { return z.peerStats(a.id).ReceivedBytes > before+20*frameHeader })
	if z.count("1 down") != 0 || !a.peerStats(z.id).Connected {
		t.Errorf("the idle connection was closed, want it to stay up; events:\n%s", z.all())
	}
}

func TestFrames_SendingStopsAndResumesWithThePeerAddress(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1)
	z := startNode(t, b, 2)
	sendUntilReceived(t, a, z, "hello")
	sendUntilReceived(t, z, a, "hello")
	// Remove z's address and break a's connections. Because a cannot redial, Send must start to
	// fail.
	b.set(z.id, "")
	a.Transport.mu.Lock()
	for c := range a.conns {
		c.abort()
	}
	a.Transport.mu.Unlock()
	a.waitFor(t, "2 down", 1)
	z.waitFor(t, "1 down", 1)
	suite.Eventually(t, "Send to return false", func() bool { return !a.Send(z.id, []byte("x")) })
	// Once the address is known again, the next frame must open a new connection.
	b.set(z.id, z.Addr())
	sendUntilReceived(t, a, z, "back")
}

func TestFrames_LostFramesAreReported(t *testing.T) {
	b := newAddrBook()
	lost := make(chan ring.NodeID, 100)
	a := startNode(t, b, 1, func(o *Options) {
		o.Lost = func(node ring.NodeID) {
			select {
			case lost <- node:
			default:
			}
		}
	})
	b.set(nodeID(2), unusedAddr(t))
	a.Send(nodeID(2), []byte("x"))
	if got := <-lost; got != nodeID(2) {
		t.Errorf("Lost was called for node %v, want %v", got, nodeID(2))
	}
}

func TestClose_FailsPendingAndLaterOperations(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1)
	z := startNode(t, b, 2)
	sendUntilReceived(t, a, z, "hello")
	// Start a call whose Handler blocks, so that it is still in progress when the nodes close.
	started := make(chan struct{})
	z.calls(func(ctx context.Context, _ ring.NodeID, _ uint8, _ []byte) ([]byte, error) {
		close(started)
		<-ctx.Done()
		return nil, ctx.Err()
	})
	called := make(chan error, 1)
	go func() {
		_, err := a.CallNode(context.Background(), z.id, 1, nil)
		called <- err
	}()
	<-started
	a.Close()
	z.Close()
	if err := <-called; err != ErrClosed {
		t.Errorf("CallNode() interrupted by Close = %v, want ErrClosed", err)
	}
	if a.Send(z.id, []byte("x")) {
		t.Error("Send() after Close = true, want false")
	}
	if _, err := a.CallNode(t.Context(), z.id, 1, nil); err != ErrClosed {
		t.Errorf("CallNode() after Close = %v, want ErrClosed", err)
	}
	if err := a.Close(); err != nil {
		t.Errorf("second Close() = %v, want nil", err)
	}
}

// A frame is queued, and its epoch ends while the handshake is still in progress. The frame must be
// discarded rather than sent over the new connection.
func TestFrames_FromAnEndedEpochAreDiscarded(t *testing.T) {
	b := newAddrBook()
	epoch, endEpoch := context.WithCancel(t.Context())
	defer endEpoch()
	queued := make(chan struct{})
	a := startNode(t, b, 1, func(o *Options) {
		o.Epoch = func() context.Context { return epoch }
		o.Introduce = func(Introduction) error {
			<-queued
			endEpoch()
			return nil
		}
	})
	z := startNode(t, b, 2)
	a.Send(z.id, []byte("old"))
	close(queued)
	sendUntilReceived(t, a, z, "new")
	if z.count("1: old") > 0 {
		t.Error("a frame from the ended epoch was delivered, want it discarded")
	}
}
