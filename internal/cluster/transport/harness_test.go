package transport

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// waitLimit is the timeout for events that must happen eventually. Only a failing test waits this
// long.
const waitLimit = 30 * time.Second

var testCluster = ring.NodeID{0xc1}

func nodeID(n byte) ring.NodeID { return ring.NodeID{n} }

// addrBook maps node IDs to addresses. All nodes in a test share one.
type addrBook struct {
	mu    sync.Mutex
	addrs map[ring.NodeID]string
}

func (b *addrBook) set(node ring.NodeID, addr string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.addrs[node] = addr
}

func (b *addrBook) resolve(node ring.NodeID) (string, bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	addr, ok := b.addrs[node]
	return addr, ok && addr != ""
}

func newAddrBook() *addrBook { return &addrBook{addrs: map[ring.NodeID]string{}} }

type (
	frameFunc    func(from ring.NodeID, frame []byte)
	snapshotFunc func(ctx context.Context, from ring.NodeID, header []byte, size int64, body io.Reader) error
	callFunc     func(ctx context.Context, from ring.NodeID, kind uint8, body []byte) ([]byte, error)
)

// recorder records the Handler calls of a test node as strings, which start with the first byte of
// the peer's ID in hexadecimal: "1 up 2" for PeerUp with boot ID 2, "1: text" for a frame, and "1
// down" for PeerDown. A test can also install its own functions to handle frames, snapshots and
// calls.
type recorder struct {
	mu         sync.Mutex
	events     []string // PeerUp, PeerDown and Frame calls for all peers, in order
	onFrame    frameFunc
	onSnapshot snapshotFunc
	onCall     callFunc
}

// handler adapts a recorder to the Handler interface.
type handler struct{ *recorder }

// frames, snapshots and calls install the function that handles each kind of message. Once a frame
// function is installed, frames are no longer recorded.
func (r *recorder) frames(f frameFunc)       { r.mu.Lock(); defer r.mu.Unlock(); r.onFrame = f }
func (r *recorder) snapshots(f snapshotFunc) { r.mu.Lock(); defer r.mu.Unlock(); r.onSnapshot = f }
func (r *recorder) calls(f callFunc)         { r.mu.Lock(); defer r.mu.Unlock(); r.onCall = f }

func (r *recorder) add(event string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, event)
}

func (r handler) Frame(from ring.NodeID, frame []byte) {
	r.mu.Lock()
	f := r.onFrame
	r.mu.Unlock()
	if f != nil {
		f(from, frame)
		return
	}
	r.add(fmt.Sprintf("%x: %s", from[0], frame))
}

func (r handler) PeerUp(node ring.NodeID, boot uint64) {
	r.add(fmt.Sprintf("%x up %d", node[0], boot))
}
func (r handler) PeerDown(node ring.NodeID) { r.add(fmt.Sprintf("%x down", node[0])) }

func (r handler) Snapshot(ctx context.Context, from ring.NodeID, header []byte, size int64, body io.Reader) error {
	r.mu.Lock()
	f := r.onSnapshot
	r.mu.Unlock()
	return f(ctx, from, header, size, body)
}

func (r handler) Call(ctx context.Context, from ring.NodeID, kind uint8, body []byte) ([]byte, error) {
	r.mu.Lock()
	f := r.onCall
	r.mu.Unlock()
	return f(ctx, from, kind, body)
}

func (r *recorder) count(event string) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.events {
		if e == event {
			n++
		}
	}
	return n
}

func (r *recorder) all() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.events, "\n")
}

// waitFor waits until event has been recorded at least n times.
func (r *recorder) waitFor(t *testing.T, event string, n int) {
	t.Helper()
	suite.Eventually(t, fmt.Sprintf("%d × %q", n, event), func() bool { return r.count(event) >= n })
}

// logs captures a transport's log output.
type logs struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *logs) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logs) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func (l *logs) logger() *slog.Logger {
	return slog.New(slog.NewTextHandler(l, &slog.HandlerOptions{Level: slog.LevelDebug}))
}

// testNode is a Transport together with its recorded events and log output.
type testNode struct {
	*Transport
	*recorder
	id   ring.NodeID
	logs *logs
}

// startNode starts node n of the test cluster and adds its address to b.
func startNode(t testing.TB, b *addrBook, n byte, opts ...func(*Options)) *testNode {
	t.Helper()
	node := &testNode{recorder: &recorder{}, id: nodeID(n), logs: &logs{}}
	options := Options{
		Cluster: testCluster, Node: node.id, Boot: 1, Listen: "127.0.0.1:0",
		Resolve: b.resolve, Handler: handler{node.recorder}, Logger: node.logs.logger(),
		Limits: Limits{PauseMin: time.Millisecond, PauseMax: 20 * time.Millisecond},
	}
	for _, f := range opts {
		f(&options)
	}
	var err error
	if node.Transport, err = New(options); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { node.Close() })
	b.set(node.id, node.Addr())
	return node
}

func withBoot(boot uint64) func(*Options) { return func(o *Options) { o.Boot = boot } }

func withLimits(change func(*Limits)) func(*Options) { return func(o *Options) { change(&o.Limits) } }

// peerStats returns n's statistics for the peer with the given ID.
func (n *testNode) peerStats(id ring.NodeID) stats.Peer {
	for _, p := range n.Stats() {
		if p.ID == id.String() {
			return p
		}
	}
	return stats.Peer{}
}

// sendUntilReceived resends a frame until the receiver has recorded it, because Send does not
// guarantee delivery.
func sendUntilReceived(t *testing.T, from, to *testNode, text string) {
	t.Helper()
	event := fmt.Sprintf("%x: %s", from.id[0], text)
	suite.Eventually(t, event, func() bool {
		if to.count(event) > 0 {
			return true
		}
		from.Send(to.id, []byte(text))
		return false
	})
}

// dialRaw opens a plain TCP connection, for tests that speak the wire protocol directly.
func dialRaw(t *testing.T, addr string) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(waitLimit))
	return c
}

// validHello returns a hello from the fake node 0xee that the given node will accept.
func validHello(to *testNode, what purpose) hello {
	return hello{
		lowest: clusterversion.Oldest, highest: clusterversion.Newest, purpose: what,
		cluster: testCluster, from: nodeID(0xee), to: to.id, boot: 9,
	}
}

// handshake sends a hello over c and returns the reply.
func handshake(t *testing.T, c net.Conn, h hello) helloReply {
	t.Helper()
	if _, err := c.Write(h.append(nil)); err != nil {
		t.Fatal(err)
	}
	a, err := readHelloReply(c)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// handshaking returns the number of incoming connections whose handshake is in progress.
func (t *Transport) handshaking() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.handshakes)
}

// accepted returns the number of established incoming connections.
func (t *Transport) accepted() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.established
}
