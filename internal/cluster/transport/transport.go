package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Handler processes received messages. Its methods are called from several goroutines at the same time, but
// the calls of Frame, PeerUp and PeerDown for one peer come in order. No method may call Close.
type Handler interface {
	// Frame processes a frame. frame is valid only during the call. Until Frame returns, nothing more is
	// read from this peer.
	Frame(from ring.NodeID, frame []byte)
	// PeerUp is called when a peer can send frames. boot identifies the peer's process.
	PeerUp(node ring.NodeID, boot uint64)
	// PeerDown is called when that connection is lost. Calls of PeerUp and PeerDown alternate for each
	// node.
	PeerDown(node ring.NodeID)
	// Snapshot processes a snapshot. It must read body until io.EOF, which comes only after everything has
	// arrived undamaged. size is -1 if the sender does not know it. ctx ends if the sender is gone. The
	// sender gets the error's text.
	Snapshot(ctx context.Context, from ring.NodeID, header []byte, size int64, body io.Reader) error
	// Call answers a call. from is zero if the caller does not know the cluster's id yet. ctx ends if the
	// caller is gone or its time is up. The caller gets the error's text. Call may keep body.
	Call(ctx context.Context, from ring.NodeID, kind uint8, body []byte) ([]byte, error)
}

// FrameFunc is the Handler of a node that only receives frames. It refuses snapshots and calls.
type FrameFunc func(from ring.NodeID, frame []byte)

// Frame calls f.
func (f FrameFunc) Frame(from ring.NodeID, frame []byte) { f(from, frame) }

// PeerUp does nothing.
func (FrameFunc) PeerUp(ring.NodeID, uint64) {}

// PeerDown does nothing.
func (FrameFunc) PeerDown(ring.NodeID) {}

// Snapshot returns errors.ErrUnsupported.
func (FrameFunc) Snapshot(context.Context, ring.NodeID, []byte, int64, io.Reader) error {
	return errors.ErrUnsupported
}

// Call returns errors.ErrUnsupported.
func (FrameFunc) Call(context.Context, ring.NodeID, uint8, []byte) ([]byte, error) {
	return nil, errors.ErrUnsupported
}

// Options identify this node and configure how it reaches the others.
type Options struct {
	Cluster ring.NodeID // zero: no cluster yet
	Node    ring.NodeID
	Boot    uint64 // random number of this process, not 0
	Listen  string // host:port of the peer port; "": none, this node can only dial

	// Secret is the secret of the cluster, with SecretBytes bytes. Both ends of each connection prove that
	// they know it. nil: no proof.
	Secret []byte
	// AgreedVersion, if not nil, returns the protocol version on which the cluster has agreed. Nodes that
	// do not support it are refused.
	AgreedVersion func() uint8
	// NewestVersion is the highest protocol version to use; 0: that of this build. Tests of rolling
	// upgrades set it.
	NewestVersion uint8

	Network network.Network // nil: that of the operating system
	// TLS is used for both directions; certs.Certificates.Mutual returns it. nil: plain TCP.
	TLS *tls.Config

	// Resolve returns the current address of a node. It is called before each dial. It must be fast, and
	// the caller of Send may hold locks during the call.
	Resolve func(node ring.NodeID) (addr string, ok bool)
	Handler Handler

	// Requests takes a connection on which a node forwards requests of its clients (see
	// DialRequests), serves it on other goroutines and closes it. nil: such connections are refused.
	Requests func(conn net.Conn)

	// Admit, if not nil, may refuse a node that knows the cluster's id, such as a removed member.
	// The error's text goes to that node, with the code NotAdmitted unless it is a *RefusedError.
	Admit func(node ring.NodeID, boot uint64) error
	// Introduce, if not nil, runs at both ends of each connection between two members, as the last step of the
	// handshake. An error closes the connection.
	Introduce func(Introduction) error
	// Epoch, if not nil, returns a context whose end invalidates the frames that are waiting for a connection.
	Epoch func() context.Context
	// Greeting, if not nil, returns the first frame for each connection that carries frames. The receiver passes
	// it to CheckGreeting before the Handler, and closes the connection after an error.
	Greeting      func() []byte
	CheckGreeting func(node ring.NodeID, boot uint64, frame []byte) error
	// Refused, if not nil, is called when another node has refused this one.
	Refused func(err *RefusedError)
	// WrongCluster, if not nil, is called when a node of another cluster expects one of its own nodes here.
	WrongCluster func(cluster, expected ring.NodeID)
	// Connected, if not nil, is called when a connection to a node is ready to carry frames. The call comes
	// from a goroutine of the transport.
	Connected func(node ring.NodeID)
	// Lost, if not nil, is called when accepted frames for a node were lost, or may have been. The call
	// comes from a goroutine of the transport.
	Lost func(node ring.NodeID)
	// ManyPeers, if not nil, reports whether the cluster is large. Keepalives are then as rare as
	// Limits.Idle allows.
	ManyPeers func() bool

	Limits Limits
	Logger *slog.Logger // nil: no log
}

// Transport sends messages between this node and its peers. See the package comment.
type Transport struct {
	options    Options
	limits     Limits
	log        *slog.Logger
	listener   net.Listener    // nil: no peer port
	ctx        context.Context // ends with Close
	cancel     context.CancelFunc
	tasks      sync.WaitGroup // all goroutines
	logLimiter logLimiter
	failures   failures

	mu     sync.RWMutex          // locked before a peer's mu, never after it
	closed bool                  // guarded by mu
	peers  map[ring.NodeID]*peer // guarded by mu
	conns  map[*conn]struct{}    // guarded by mu; all open connections

	// Guarded by mu; incoming connections before the end of the handshake, oldest first.
	waiting []*conn

	established    int // guarded by mu; number of incoming connections after the handshake
	receiving      int // guarded by mu; number of incoming snapshots
	nonMemberCalls int // guarded by mu; number of calls from nodes outside the cluster
}

// New opens the peer port, if there is one, and starts to accept connections.
func New(options Options) (*Transport, error) {
	if options.Node.IsZero() || options.Boot == 0 || options.Handler == nil || options.Resolve == nil {
		return nil, errors.New("transport: Node, Boot, Handler and Resolve must be given")
	}
	if c := options.TLS; c != nil && c.ClientAuth != tls.RequireAndVerifyClientCert {
		return nil, errors.New("transport: peer TLS must require and verify certificates of both sides")
	}
	if options.Secret != nil && len(options.Secret) != SecretBytes {
		return nil, fmt.Errorf("transport: a secret of %d bytes, not %d", len(options.Secret), SecretBytes)
	}
	t := &Transport{
		options: options, limits: options.Limits, log: options.Logger,
		peers: map[ring.NodeID]*peer{}, conns: map[*conn]struct{}{},
	}
	t.limits.setDefaults()
	setDefault(&t.options.Network, network.OS())
	setDefault(&t.log, slog.New(slog.DiscardHandler))
	t.logLimiter.now = time.Now
	t.failures.now = time.Now
	t.ctx, t.cancel = context.WithCancel(context.Background())
	if options.Listen == "" {
		return t, nil
	}
	listener, err := t.options.Network.Listen(options.Listen, t.keepAlive())
	if err != nil {
		t.cancel()
		return nil, fmt.Errorf("peer port %s: %w", options.Listen, err)
	}
	t.listener = listener
	t.tasks.Go(t.accept)
	return t, nil
}

// keepAlive returns settings with which the operating system detects lost connections, for connections that
// wait without a deadline.
func (t *Transport) keepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{
		Enable:   true,
		Idle:     t.limits.Idle,
		Interval: max(time.Second, t.limits.Keepalive),
		Count:    3,
	}
}

// keepaliveEvery returns the time without data after which a keepalive is sent.
func (t *Transport) keepaliveEvery() time.Duration {
	if t.options.ManyPeers != nil && t.options.ManyPeers() {
		return max(t.limits.Keepalive, t.limits.Idle/2)
	}
	return t.limits.Keepalive
}

// Addr returns the address of the peer port, with the actual port if port 0 was requested; "" without a
// peer port.
func (t *Transport) Addr() string {
	if t.listener == nil {
		return ""
	}
	return t.listener.Addr().String()
}

// Send adds a copy of frame to the queue for a node. It never blocks. It returns false if the frame was
// dropped: the queue is full, the address is unknown, or the frame is empty or too large. true does not
// guarantee delivery.
func (t *Transport) Send(to ring.NodeID, frame []byte) bool { return t.SendParts(to, frame) }

// SendParts is like Send, for a frame that is made of several parts.
func (t *Transport) SendParts(to ring.NodeID, parts ...[]byte) bool {
	return t.queueFrame(to, sizeOf(parts), func(q *queue) addResult { return q.add(sizeOf(parts), parts) })
}

// SendLarge is like SendParts, for a frame of a short head and much data. It does not copy data,
// which must not change any more.
func (t *Transport) SendLarge(to ring.NodeID, head []byte, data ...[]byte) bool {
	return t.queueFrame(to, len(head)+sizeOf(data), func(q *queue) addResult { return q.addLarge(head, data...) })
}

func (t *Transport) queueFrame(to ring.NodeID, size int, add func(*queue) addResult) bool {
	p := t.knownPeer(to)
	if p == nil {
		if p = t.start(to); p == nil {
			return false
		}
	}
	if size == 0 || size > t.limits.FrameBytes {
		p.dropped.Add(1)
		return false
	}
	result := add(&p.queue)
	if result == queueClosed && t.start(to) != nil {
		result = add(&p.queue)
	}
	if result != added {
		p.dropped.Add(1)
	}
	return result == added
}

// start makes sure that frames for a node are being sent. It returns nil if that is impossible.
func (t *Transport) start(node ring.NodeID) *peer {
	if node == t.options.Node {
		return nil
	}
	if _, ok := t.options.Resolve(node); !ok {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.peerLocked(node)
	if p == nil {
		return nil
	}
	if p.queue.start(t.limits.OfflineBytes) {
		before := p.ended
		ended := make(chan struct{})
		p.ended = ended
		t.tasks.Go(func() {
			defer close(ended)
			if before != nil {
				<-before
			}
			p.run(t.ctx)
		})
	}
	return p
}

// knownPeer returns the state for a node, or nil if there is none yet.
func (t *Transport) knownPeer(node ring.NodeID) *peer {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.peers[node]
}

// peerLocked returns the state for a node, or nil if there are too many nodes or the transport is closed.
func (t *Transport) peerLocked(node ring.NodeID) *peer {
	if t.closed {
		return nil
	}
	p := t.peers[node]
	if p == nil && len(t.peers) < t.limits.Peers {
		p = newPeer(t, node)
		t.peers[node] = p
	}
	return p
}

// Close closes all connections and waits until no method of the Handler is running. Queued frames are lost.
func (t *Transport) Close() (err error) {
	defer t.tasks.Wait() // after the unlock, because the tasks need mu to end
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return nil
	}
	t.closed = true
	t.cancel()
	if t.listener != nil {
		err = t.listener.Close()
	}
	for c := range t.conns {
		c.abort()
	}
	return err
}
