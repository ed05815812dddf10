package transport

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// These tests check which connections a node accepts during the handshake, and how it explains a
// rejection. Most of them start a real node z and speak the wire protocol to it over a raw
// connection, posing as node 0xee. The node records its Handler calls as strings: "ee up 9" means
// that the fake node connected with boot ID 9 (which identifies its process), "ee: text" is a frame
// from it, and "ee down" is its disconnection.

// Each kind of invalid hello is rejected with its own code and explanation. The connection is
// closed, the rejection is logged, and the Handler is never called.
func TestHandshake_EveryRejectionIncludesItsReason(t *testing.T) {
	b := newAddrBook()
	z := startNode(t, b, 2, withBoot(7), func(o *Options) {
		o.Admit = func(node ring.NodeID, boot uint64) error {
			if node == nodeID(0xbb) {
				return fmt.Errorf("node %s was removed from the cluster", node)
			}
			return nil
		}
	})
	for name, test := range map[string]struct {
		change func(h *hello)
		code   RejectionCode
		text   string
	}{
		"a version from the future": {func(h *hello) { h.lowest, h.highest = clusterversion.Newest+1, 99 },
			WrongVersion, "stop all nodes and routers"},
		"a version that is too old": {func(h *hello) { h.lowest, h.highest = 3, 4 }, WrongVersion,
			"stop all nodes and routers"},
		"no node ID":                   {func(h *hello) { h.from = ring.NodeID{} }, BadRequest, "node ID"},
		"an unknown purpose":           {func(h *hello) { h.purpose = 9 }, BadRequest, "purpose"},
		"frames without a receiver ID": {func(h *hello) { h.to = ring.NodeID{} }, BadRequest, "expected"},
		"another cluster": {func(h *hello) { h.cluster = ring.NodeID{0xc2} }, WrongCluster,
			"cluster c1000000…, but the connecting node belongs to c2000000…"},
		"another node at this address": {func(h *hello) { h.to = nodeID(3) }, WrongNode,
			nodeID(2).String() + ", not node "},
		// z is node 2 with boot ID 7. The same node ID with another boot ID, as in the next row, is
		// a second process.
		"itself": {func(h *hello) { h.from, h.boot = nodeID(2), 7 }, OwnAddress, "own address"},
		"a copy of itself": {func(h *hello) { h.from, h.boot = nodeID(2), 8 },
			CopyRunning, "copy of the other's data directory"},
		"a removed member": {func(h *hello) { h.from = nodeID(0xbb) }, NotAdmitted, "was removed from the cluster"},
		"a stranger's frames": {func(h *hello) { h.cluster = ring.NodeID{} }, BadRequest,
			"without a cluster ID"},
	} {
		t.Run(name, func(t *testing.T) {
			h := validHello(z, purposeFrames)
			test.change(&h)
			c := dialRaw(t, z.Addr())
			if a := handshake(t, c, h); a.code != test.code || !strings.Contains(a.text, test.text) ||
				!a.node.IsZero() {
				t.Errorf("reply = %v, %q from node %v; want %v, a text containing %q and no node ID",
					a.code, a.text, a.node, test.code, test.text)
			}
			if _, err := c.Read(make([]byte, 1)); err != io.EOF {
				t.Errorf("Read() after the rejection returned %v, want io.EOF", err)
			}
			suite.Eventually(t, "the rejection to be logged", func() bool {
				return strings.Contains(z.logs.String(), fmt.Sprintf("reason=%q", test.code))
			})
		})
	}
	if z.all() != "" {
		t.Errorf("the Handler was called for rejected connections:\n%s", z.all())
	}
}

func TestHandshake_NodeAtAReusedAddressReceivesNoFrames(t *testing.T) {
	b := newAddrBook()
	rejected := make(chan *RejectedError, 100)
	a := startNode(t, b, 1, func(o *Options) {
		o.Rejected = func(err *RejectedError) {
			select {
			case rejected <- err:
			default:
			}
		}
	})
	other := startNode(t, b, 3)
	// Node 2's address now belongs to node 3, which must reject a connection meant for node 2.
	b.set(nodeID(2), other.Addr())
	a.Send(nodeID(2), []byte("for node 2 only"))
	if err := <-rejected; err.Code != WrongNode || err.Addr != other.Addr() {
		t.Errorf("rejection = %v, want WrongNode from %s", err, other.Addr())
	}
	suite.Eventually(t, "the error in the statistics", func() bool {
		return strings.Contains(a.peerStats(nodeID(2)).LastError, "this address belongs to node")
	})
	z := startNode(t, b, 2) // also corrects node 2's entry in the address book
	sendUntilReceived(t, a, z, "found")
	if s := a.peerStats(z.id); s.LastError != "" || !s.Connected {
		t.Errorf("peer stats = %+v, want a connection and no error", s)
	}
	if other.count("1: for node 2 only") != 0 {
		t.Error("a frame for node 2 was delivered to node 3")
	}
}

func TestHandshake_NodeWithoutAClusterRejectsMembers(t *testing.T) {
	b := newAddrBook()
	z := startNode(t, b, 2, func(o *Options) { o.Cluster = ring.NodeID{} })
	if a := handshake(t, dialRaw(t, z.Addr()), validHello(z, purposeFrames)); a.code != WrongCluster ||
		!strings.Contains(a.text, "does not belong to a cluster yet") {
		t.Errorf("reply = %v (%q), want WrongCluster because the node has no cluster yet", a.code, a.text)
	}
}

func TestHandshake_DialerVerifiesTheReply(t *testing.T) {
	b := newAddrBook()
	a := startNode(t, b, 1)
	for name, test := range map[string]struct {
		reply helloReply
		want  string
	}{
		"another node": {helloReply{version: clusterversion.Oldest, node: nodeID(8), cluster: testCluster},
			"not node " + nodeID(3).String()},
		"another cluster": {helloReply{version: clusterversion.Oldest, node: nodeID(3), cluster: ring.NodeID{1}},
			"another cluster"},
		"a version that was not offered": {helloReply{version: 99, node: nodeID(3), cluster: testCluster},
			"version 99"},
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		done := make(chan struct{})
		go func() {
			defer close(done)
			c, err := l.Accept()
			if err != nil {
				return
			}
			defer c.Close()
			readHello(c)
			c.Write(test.reply.append(nil))
		}()
		b.set(nodeID(3), l.Addr().String())
		if _, err := a.CallNode(t.Context(), nodeID(3), 1, nil); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: CallNode() = %v, want an error containing %q", name, err, test.want)
		}
		l.Close()
		<-done
	}
}

func TestHandshake_SameProcessReplacesItsOwnConnection(t *testing.T) {
	b := newAddrBook()
	z := startNode(t, b, 2)
	first := dialRaw(t, z.Addr())
	second := dialRaw(t, z.Addr())
	for _, c := range []net.Conn{first, second} {
		if a := handshake(t, c, validHello(z, purposeFrames)); a.code != 0 {
			t.Fatalf("the hello was rejected: %s", a.text)
		}
	}
	if _, err := io.Copy(io.Discard, first); err != nil && !strings.Contains(err.Error(), "reset") {
		t.Errorf("reading from the first connection returned %v, want it to be closed", err)
	}
	// The first connection must be reported as down before the second is reported as up.
	second.Write(appendFrame(nil, []byte("hello")))
	z.waitFor(t, "ee: hello", 1)
	if got, want := z.all(), "ee up 9\nee down\nee up 9\nee: hello"; got != want {
		t.Errorf("Handler events:\n%s\nwant:\n%s", got, want)
	}
	if a := handshake(t, dialRaw(t, z.Addr()), validHello(z, purposeCall)); a.code != 0 {
		t.Errorf("a call from the same process was rejected: %s", a.text)
	}
}

// A peer reconnects while the Handler is still processing a frame from its old connection. The new
// handshake must not complete, and PeerUp must not be called, until the Handler has returned.
func TestHandshake_NewConnectionWaitsForTheOldHandlerCall(t *testing.T) {
	b := newAddrBook()
	z := startNode(t, b, 2)
	busy := make(chan struct{})
	release := make(chan struct{})
	z.frames(func(_ ring.NodeID, frame []byte) {
		close(busy)
		<-release
	})
	first := dialRaw(t, z.Addr())
	handshake(t, first, validHello(z, purposeFrames))
	first.Write(appendFrame(nil, []byte("slow")))
	<-busy
	second := dialRaw(t, z.Addr())
	second.Write(validHello(z, purposeFrames).bytes())
	if _, err := io.Copy(io.Discard, first); err != nil && !strings.Contains(err.Error(), "reset") {
		t.Errorf("reading from the first connection returned %v, want it to be closed", err)
	}
	second.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
	if a, err := readHelloReply(second); err == nil {
		t.Errorf("the second connection got the reply %+v while the Handler was still busy with the first, "+
			"want no reply yet", a)
	}
	if got, want := z.all(), "ee up 9"; got != want {
		t.Errorf("Handler events = %q, want %q", got, want)
	}
	close(release)
	z.waitFor(t, "ee up 9", 2)
	if got, want := z.all(), "ee up 9\nee down\nee up 9"; !strings.HasPrefix(got, want) {
		t.Errorf("Handler events = %q, want prefix %q", got, want)
	}
}

// Two processes connect with the same node ID. Once the newer one has sent a frame, the older one
// is disconnected, and all of its later connections are rejected and logged as errors.
func TestHandshake_NewerProcessReplacesOlderWithSameNodeID(t *testing.T) {
	b := newAddrBook()
	z := startNode(t, b, 2)
	join := func(boot uint64, firstFrame string) net.Conn {
		c := dialRaw(t, z.Addr())
		h := validHello(z, purposeFrames)
		h.boot = boot
		if a := handshake(t, c, h); a.code != 0 {
			t.Fatalf("the hello was rejected: %s", a.text)
		}
		if firstFrame != "" {
			c.Write(appendFrame(nil, []byte(firstFrame)))
			z.waitFor(t, "ee: "+firstFrame, 1)
		}
		return c
	}
	older := join(1, "older")
	newer := join(2, "newer")
	if _, err := io.Copy(io.Discard, older); err != nil && !strings.Contains(err.Error(), "reset") {
		t.Errorf("reading from the older process's connection returned %v, want it to be closed", err)
	}
	if !strings.Contains(z.logs.String(), "another process with its node ID") {
		t.Errorf("the log does not mention the replaced process:\n%s", z.logs)
	}
	for _, what := range []purpose{purposeFrames, purposeSnapshot, purposeCall} {
		h := validHello(z, what)
		h.boot = 1
		if a := handshake(t, dialRaw(t, z.Addr()), h); a.code != DuplicateID ||
			!strings.Contains(a.text, "copy of the data directory") {
			t.Errorf("reconnect by the older process for %v: reply = %v %q, want DuplicateID", what, a.code, a.text)
		}
	}
	newer.Write(appendFrame(nil, []byte("still here")))
	z.waitFor(t, "ee: still here", 1)
	if suite.Eventually(t, "an error in the log", func() bool {
		return strings.Contains(z.logs.String(), "level=ERROR")
	}); !strings.Contains(z.logs.String(), "duplicate node id") {
		t.Errorf("the log does not mention the duplicate node ID:\n%s", z.logs)
	}
}

// A hello can wait in the kernel buffers of a slow node while its sender restarts. When it is
// finally read, it must not cause the restarted process to be treated as stale.
func TestHandshake_DelayedHelloDoesNotLockOutTheRestartedProcess(t *testing.T) {
	b := newAddrBook()
	z := startNode(t, b, 2)
	hello := func(boot uint64) hello { h := validHello(z, purposeFrames); h.boot = boot; return h }

	live := dialRaw(t, z.Addr())
	handshake(t, live, hello(2))
	live.Write(appendFrame(nil, []byte("I live")))
	z.waitFor(t, "ee: I live", 1)
	dead := dialRaw(t, z.Addr())
	handshake(t, dead, hello(1)) // the old process never sends a frame
	dead.Close()
	// The delayed hello displaced the live connection and then closed, so both are down. The live
	// process must be able to reconnect.
	z.waitFor(t, "ee down", 2)
	again := dialRaw(t, z.Addr())
	if a := handshake(t, again, hello(2)); a.code != 0 {
		t.Fatalf("the live process was rejected: %s", a.text)
	}
}

// A replaced process redials immediately, so its hello may be accepted just before the newer
// process's first frame arrives. The older process must then be disconnected without displacing the
// newer one.
func TestHandshake_ProcessThatIsReplacedAfterItsHelloDoesNotLockTheNewerOut(t *testing.T) {
	z := startNode(t, newAddrBook(), 2)
	hello := func(boot uint64) hello { h := validHello(z, purposeFrames); h.boot = boot; return h }
	older := dialRaw(t, z.Addr())
	handshake(t, older, hello(1))
	p := z.knownPeer(hello(1).from)
	p.confirmBoot(1) // as if it had sent a frame on an earlier connection
	p.confirmBoot(2)

	older.Write(appendFrame(nil, []byte("older")))
	z.waitFor(t, "ee down", 1)
	if z.count("ee: older") != 0 {
		t.Error("a frame from the replaced process was delivered")
	}
	if a := handshake(t, dialRaw(t, z.Addr()), hello(2)); a.code != 0 {
		t.Errorf("the newer process was rejected: %s", a.text)
	}
	if a := handshake(t, dialRaw(t, z.Addr()), hello(1)); a.code != DuplicateID {
		t.Errorf("reconnect by the older process: reply = %v %q, want DuplicateID", a.code, a.text)
	}
}

func TestHandshake_NodesWithTheSameIDAreNotified(t *testing.T) {
	b := newAddrBook()
	z := startNode(t, b, 2)
	original := startNode(t, b, 1, withBoot(1))
	sendUntilReceived(t, original, z, "original")
	copied := startNode(t, b, 1, withBoot(2))
	sendUntilReceived(t, copied, z, "copy")
	suite.Eventually(t, "the original node to be rejected", func() bool {
		original.Send(z.id, []byte("x"))
		return strings.Contains(original.peerStats(z.id).LastError, "copy of the data directory")
	})
	b.set(nodeID(9), copied.Addr())
	// When the two processes talk to each other directly, the copy recognizes its own node ID.
	_, err := original.Call(t.Context(), copied.Addr(), 1, nil)
	if rejected := (*RejectedError)(nil); !errors.As(err, &rejected) || rejected.Code != CopyRunning {
		t.Errorf("Call() to a node with the same ID = %v, want a CopyRunning rejection", err)
	}
}

func TestHandshake_SlowHandshakesBlockNoOtherNode(t *testing.T) {
	b := newAddrBook()
	z := startNode(t, b, 2, withLimits(func(l *Limits) { l.Handshakes = 4 }))
	var slow []net.Conn
	for range 20 {
		c := dialRaw(t, z.Addr())
		c.Write([]byte(magic)) // never finish the hello
		slow = append(slow, c)
	}
	suite.Eventually(t, "the handshakes to settle at the limit", func() bool { return z.handshaking() == 4 })
	a := startNode(t, b, 1)
	sendUntilReceived(t, a, z, "hello")
	for _, c := range slow[:16] { // the oldest connections must have been closed
		if _, err := io.Copy(io.Discard, c); err != nil && !strings.Contains(err.Error(), "reset") {
			t.Errorf("reading from a slow connection returned %v, want it to be closed", err)
		}
	}
}

func TestHandshake_TimesOut(t *testing.T) {
	b := newAddrBook()
	z := startNode(t, b, 2, withLimits(func(l *Limits) { l.Handshake = 50 * time.Millisecond }))
	h := validHello(z, purposeCall)
	for name, sent := range map[string][]byte{"nothing": nil, "half a hello": h.append(nil)[:20]} {
		c := dialRaw(t, z.Addr())
		c.Write(sent)
		if _, err := io.Copy(io.Discard, c); err != nil && !strings.Contains(err.Error(), "reset") {
			t.Errorf("%s: reading returned %v, want the node to close the connection", name, err)
		}
	}
	c := dialRaw(t, z.Addr()) // completes the handshake for a call, but never sends the request
	handshake(t, c, h)
	if _, err := io.Copy(io.Discard, c); err != nil {
		t.Errorf("call without a request: reading returned %v, want the node to close the connection", err)
	}
}

func TestHandshake_ConnectionsBeyondTheLimitAreRejected(t *testing.T) {
	b := newAddrBook()
	z := startNode(t, b, 2, withLimits(func(l *Limits) { l.Connections, l.Snapshots, l.NonMemberCalls, l.Peers = 3, 1, 1, 1 }))
	h := validHello(z, purposeSnapshot)
	nonMember := validHello(z, purposeCall)
	nonMember.cluster = ring.NodeID{}
	call := validHello(z, purposeCall)
	// Accepted connections (code 0) stay open. The limits allow one snapshot, one call from a
	// non-member and three connections in total, so every second step exceeds one of them.
	for i, step := range []struct {
		h    hello
		want RejectionCode
	}{{h, 0}, {h, Busy}, {nonMember, 0}, {nonMember, Busy}, {call, 0}, {call, Busy}} {
		if a := handshake(t, dialRaw(t, z.Addr()), step.h); a.code != step.want ||
			(a.code == Busy && !strings.Contains(a.text, "limit")) {
			t.Errorf("step %d: reply = %v %q, want %v", i, a.code, a.text, step.want)
		}
	}
	// Node 0xee already occupies the only peer slot.
	call.from = nodeID(0x77)
	if a := handshake(t, dialRaw(t, z.Addr()), call); a.code != Busy || !strings.Contains(a.text, "knows 1 nodes") {
		t.Errorf("hello beyond Limits.Peers: reply = %v %q, want Busy", a.code, a.text)
	}
}

func TestHandshake_ForeignProtocolIsDisconnectedAndLogged(t *testing.T) {
	corrupt := validHello(&testNode{id: nodeID(2)}, purposeFrames).bytes()
	// Byte 30 is part of the sender's ID, so the magic string stays valid and only the checksum
	// fails.
	corrupt[30] ^= 1
	// The inputs are an HTTP request, the start of a TLS handshake, a Redis PING and the corrupt
	// hello. Each maps to text that must appear in the log.
	for sent, want := range map[string]string{
		"GET / HTTP/1.1\r\n\r\n":       "HTTP request",
		"\x16\x03\x01\x02\x00\x01\x00": "speaks TLS",
		"*1\r\n$4\r\nPING\r\n":         "not a node's hello",
		string(corrupt):                "checksum",
	} {
		z := startNode(t, newAddrBook(), 2)
		c := dialRaw(t, z.Addr())
		c.Write([]byte(sent))
		if n, err := io.Copy(io.Discard, c); n != 0 || (err != nil && !strings.Contains(err.Error(), "reset")) {
			t.Errorf("after sending %q: read %d bytes, %v; want the connection closed without a reply", sent, n, err)
		}
		suite.Eventually(t, want, func() bool { return strings.Contains(z.logs.String(), want) })
	}
}

// bytes returns the encoded hello.
func (h hello) bytes() []byte { return h.append(nil) }

func TestHandshake_BadFrameClosesTheConnectionAndIsLogged(t *testing.T) {
	corrupt := appendFrame(nil, []byte("hello"))
	corrupt[len(corrupt)-1] ^= 0x40
	for name, test := range map[string]struct {
		bytes []byte
		want  string
	}{
		"damaged":  {corrupt, "checksum"},
		"oversize": {[]byte{0xff, 0xff, 0xff, 0xff, 0, 0, 0, 0}, "exceeds the limit"},
		// The length is one byte over the limit, but it is not checked until the rest of the header
		// arrives.
		"partial header": {le.AppendUint32(nil, 65<<20+1), ""},
	} {
		t.Run(name, func(t *testing.T) {
			z := startNode(t, newAddrBook(), 2)
			c := dialRaw(t, z.Addr())
			handshake(t, c, validHello(z, purposeFrames))
			c.Write(appendFrame(nil, []byte("good")))
			z.waitFor(t, "ee: good", 1)
			c.Write(test.bytes)
			if test.want == "" {
				c.Close()
				test.want = "unexpected EOF"
			}
			z.waitFor(t, "ee down", 1)
			suite.Eventually(t, "the error to be logged", func() bool {
				return strings.Contains(z.logs.String(), test.want)
			})
		})
	}
}

func TestHandshake_TrickledFrameTimesOut(t *testing.T) {
	t.Parallel()
	z := startNode(t, newAddrBook(), 2, withLimits(func(l *Limits) { l.Frame = 100 * time.Millisecond }))
	c := dialRaw(t, z.Addr())
	handshake(t, c, validHello(z, purposeFrames))
	// Send one byte per poll. The connection is never idle, so only the frame's overall deadline
	// can close it.
	drip := appendFrame(nil, make([]byte, 1<<20))
	suite.Eventually(t, "the connection to be closed", func() bool {
		c.Write(drip[:1])
		drip = drip[1:]
		return z.count("ee down") == 1
	})
}

func TestHandshake_NegotiatesTheHighestCommonVersion(t *testing.T) {
	b := newAddrBook()
	older := startNode(t, b, 1, func(o *Options) { o.NewestVersion = clusterversion.Oldest })
	newer := startNode(t, b, 2, func(o *Options) { o.NewestVersion = clusterversion.Newest + 1 })
	sendUntilReceived(t, older, newer, "hello")
	sendUntilReceived(t, newer, older, "hello")
	if a, z := older.Version(newer.id), newer.Version(older.id); a != clusterversion.Oldest ||
		z != clusterversion.Oldest {
		t.Errorf("Version() = %d and %d, want %d on both nodes", a, z, clusterversion.Oldest)
	}
	if v := newer.Version(nodeID(9)); v != 0 {
		t.Errorf("Version() of an unknown node = %d, want 0", v)
	}
}

func TestHandshake_NodeBelowTheAgreedVersionIsAskedToUpgrade(t *testing.T) {
	b := newAddrBook()
	rejected := make(chan *RejectedError, 100)
	older := startNode(t, b, 1, func(o *Options) {
		o.NewestVersion = clusterversion.Oldest
		o.Rejected = func(err *RejectedError) {
			select {
			case rejected <- err:
			default:
			}
		}
	})
	newer := startNode(t, b, 2, func(o *Options) {
		o.NewestVersion = 10
		o.AgreedVersion = func() uint8 { return 10 }
	})
	older.Send(newer.id, []byte("hello"))
	if err := <-rejected; err.Code != WrongVersion ||
		!strings.Contains(err.Text, "requires version 10; upgrade the connecting node") {
		t.Errorf("rejection = %v, want WrongVersion with advice to upgrade", err)
	} else if !strings.Contains(err.Error(), "release "+clusterversion.OldestRelease) {
		t.Errorf("rejection = %v, want it to name the oldest supported release", err)
	}
	// In the other direction, the newer node offers only version 10, which the older node does not
	// support.
	newer.Send(older.id, []byte("hello"))
	suite.Eventually(t, "the newer node's hello to be rejected", func() bool {
		return strings.Contains(newer.peerStats(older.id).LastError, "stop all nodes and routers")
	})
	if older.all() != "" || newer.all() != "" {
		t.Errorf("the Handlers were called despite the version mismatch:\n%s\n%s", older.all(), newer.all())
	}
}

func TestHandshake_DevelopmentBuildIsNamedInTheError(t *testing.T) {
	_, err := readHello(strings.NewReader("VPEER\x09\x0f\x03"))
	if err == nil || !strings.Contains(err.Error(), "development build") {
		t.Errorf("readHello() = %v, want an error that mentions a development build", err)
	}
}
