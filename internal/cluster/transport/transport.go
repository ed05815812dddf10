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

// Handler processes the messages that a Transport receives. There are three kinds: a frame is a
// one-way, best-effort message such as a Raft message, a snapshot is a stream of any length, and a
// call is a request that expects a reply.
//
// Its methods may be called concurrently from several goroutines, but the Frame, PeerUp and
// PeerDown calls for a given peer are made in order. The methods must not call Transport.Close,
// which waits for them to return.
type Handler interface {
	// Frame processes one frame, which is valid only for the duration of the call. No further
	// frames are read from the same connection until Frame returns.
	Frame(from ring.NodeID, frame []byte)
	// PeerUp is called when a peer has opened a connection for sending frames. boot identifies the
	// peer's process.
	PeerUp(node ring.NodeID, boot uint64)
	// PeerDown is called when that connection is closed. For each node, calls to PeerUp and
	// PeerDown alternate.
	PeerDown(node ring.NodeID)
	// Snapshot processes an incoming snapshot. It must read body until io.EOF, which is returned
	// only after the whole snapshot has arrived intact. size is -1 if the sender does not know the
	// size. ctx is canceled if the sender disconnects. If Snapshot returns an error, its text is
	// sent to the sender.
	Snapshot(ctx context.Context, from ring.NodeID, header []byte, size int64, body io.Reader) error
	// Call processes a request and returns the reply. from is zero if the caller does not know the
	// cluster ID yet. ctx is canceled if the caller disconnects or its timeout expires. If Call
	// returns an error, its text is sent to the caller. Call may retain body.
	Call(ctx context.Context, from ring.NodeID, kind uint8, body []byte) ([]byte, error)
}

// FrameFunc adapts a function to the Handler interface, for a node that only receives frames. It
// rejects snapshots and calls.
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

// Options identifies this node and configures how it communicates with other nodes.
type Options struct {
	Cluster ring.NodeID // zero if the node has not joined a cluster yet
	Node    ring.NodeID
	Boot    uint64 // random, nonzero ID that distinguishes this process from restarts
	Listen  string // host:port of the peer port; if empty, the node can only dial

	// Secret is the cluster secret, which must be SecretBytes long. Both ends of every connection
	// must prove that they know it. If Secret is nil, this check is disabled.
	Secret []byte
	// AgreedVersion, if not nil, returns the protocol version that the cluster has agreed on. Nodes
	// that do not support that version are rejected.
	AgreedVersion func() uint8
	// NewestVersion is the highest protocol version to offer. Zero means the newest version that
	// this build supports. It is set by rolling upgrade tests.
	NewestVersion uint8

	Network network.Network // defaults to the operating system's network
	// TLS is the configuration for both incoming and outgoing connections, as returned by
	// certs.Certificates.Mutual. If it is nil, connections use plain TCP.
	TLS *tls.Config

	// Resolve returns a node's current address. It is called before every dial. It must return
	// quickly, and may be called from Send while Send's caller holds locks.
	Resolve func(node ring.NodeID) (addr string, ok bool)
	Handler Handler

	// Requests is called with each connection over which another node forwards client requests (see
	// DialRequests). It must serve the connection on other goroutines and eventually close it. If
	// Requests is nil, such connections are rejected.
	Requests func(conn net.Conn)

	// Admit, if not nil, decides whether to accept a node that has the correct cluster ID. It can
	// be used to keep out removed members, for example. If it returns an error, the node receives
	// the error's text with the code NotAdmitted, or with the error's own code if it is a
	// *RejectedError.
	Admit func(node ring.NodeID, boot uint64) error
	// Introduce, if not nil, is called at both ends of every connection between two members, as the
	// last step of the handshake. If it returns an error, the connection is closed.
	Introduce func(Introduction) error
	// Epoch, if not nil, returns a context that represents the current epoch, a period during which
	// queued frames remain valid. Once that context is done, the frames that were waiting for a
	// connection are discarded instead of being sent. A node ends its epoch when it discovers that
	// it has been working with an expired set of users.
	Epoch func() context.Context
	// Greeting, if not nil, returns the first frame to send on every connection that carries
	// frames. The receiver passes that frame to CheckGreeting before passing it to the Handler, and
	// closes the connection if CheckGreeting returns an error.
	Greeting      func() []byte
	CheckGreeting func(node ring.NodeID, boot uint64, frame []byte) error
	// Rejected, if not nil, is called when another node rejects a connection from this node.
	Rejected func(err *RejectedError)
	// WrongCluster, if not nil, is called when a node from another cluster dials this address
	// expecting to find one of its own members.
	WrongCluster func(cluster, expected ring.NodeID)
	// Connected, if not nil, is called on one of the transport's goroutines when an outgoing
	// connection to a node is ready to carry frames.
	Connected func(node ring.NodeID)
	// Lost, if not nil, is called on one of the transport's goroutines when frames that were queued
	// for a node may have been lost.
	Lost func(node ring.NodeID)
	// ManyPeers, if not nil, reports whether the cluster is large. If it is, keepalives are sent as
	// infrequently as Limits.Idle allows, and SendBatch queues every frame.
	ManyPeers func() bool

	Limits Limits
	Logger *slog.Logger // if nil, nothing is logged
}

// Transport exchanges messages between this node and its peers. It is safe for concurrent use. The
// package comment describes its guarantees and the wire format.
type Transport struct {
	options    Options
	limits     Limits
	log        *slog.Logger
	listener   net.Listener    // nil if there is no peer port
	ctx        context.Context // canceled by Close
	cancel     context.CancelFunc
	tasks      sync.WaitGroup // tracks all of the transport's goroutines
	logLimiter logLimiter
	failures   failures

	mu     sync.RWMutex          // acquired before any peer's mu, never after
	closed bool                  // guarded by mu
	peers  map[ring.NodeID]*peer // guarded by mu
	conns  map[*conn]struct{}    // guarded by mu; all open connections

	// handshakes holds the incoming connections whose handshake is in progress, oldest first. It is
	// guarded by mu.
	handshakes []*conn

	established    int // guarded by mu; number of admitted incoming connections
	receiving      int // guarded by mu; number of snapshots being received
	nonMemberCalls int // guarded by mu; number of calls from non-members in progress
}

// New creates a Transport. If options.Listen is set, it opens the peer port and starts accepting
// connections.
func New(options Options) (*Transport, error) {
	if options.Node.IsZero() || options.Boot == 0 || options.Handler == nil || options.Resolve == nil {
		return nil, errors.New("transport: Node, Boot, Handler and Resolve are required")
	}
	if c := options.TLS; c != nil && c.ClientAuth != tls.RequireAndVerifyClientCert {
		return nil, errors.New("transport: peer TLS must require and verify certificates on both sides")
	}
	if options.Secret != nil && len(options.Secret) != SecretBytes {
		return nil, fmt.Errorf("transport: secret has %d bytes, want %d", len(options.Secret), SecretBytes)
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

// keepAlive returns the TCP keepalive settings. They let the operating system detect a dead
// connection even when it is being read without a deadline.
func (t *Transport) keepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{
		Enable:   true,
		Idle:     t.limits.Idle,
		Interval: max(time.Second, t.limits.Keepalive),
		Count:    3,
	}
}

// keepaliveEvery returns how long a connection may go without a write before a keepalive frame is
// sent.
func (t *Transport) keepaliveEvery() time.Duration {
	if t.hasManyPeers() {
		return max(t.limits.Keepalive, t.limits.Idle/2)
	}
	return t.limits.Keepalive
}

func (t *Transport) hasManyPeers() bool { return t.options.ManyPeers != nil && t.options.ManyPeers() }

// Addr returns the address of the peer port, or "" if there is none. If port 0 was requested, the
// address contains the port that was actually assigned.
func (t *Transport) Addr() string {
	if t.listener == nil {
		return ""
	}
	return t.listener.Addr().String()
}

// Send queues a copy of frame for delivery to a node. It never blocks. It returns false if the
// frame was dropped because the queue is full, the node's address is unknown, or the frame is empty
// or too large. A result of true does not guarantee delivery.
func (t *Transport) Send(to ring.NodeID, frame []byte) bool { return t.SendParts(to, frame) }

// SendParts is like Send, but the frame is the concatenation of parts.
func (t *Transport) SendParts(to ring.NodeID, parts ...[]byte) bool {
	return t.queueFrame(to, sizeOf(parts), func(q *queue) addResult { return q.add(sizeOf(parts), parts) })
}

// SendBatch is like SendParts for a caller that combines its own messages into frames, as the Raft
// loop does. The queue has little left to combine, so a small frame bypasses it if possible, which
// saves waking the sender goroutine. In a large cluster, all frames are queued, because writing to
// every peer in turn would delay the caller.
func (t *Transport) SendBatch(to ring.NodeID, parts ...[]byte) bool {
	if p := t.knownPeer(to); p != nil && !t.hasManyPeers() && p.bypass(&p.queue, nil, parts) {
		return true
	}
	return t.SendParts(to, parts...)
}

// SendLarge is like SendParts for a frame that consists of a short head and a large amount of data.
// It does not copy data, so the caller must not modify it afterward.
func (t *Transport) SendLarge(to ring.NodeID, head []byte, data ...[]byte) bool {
	return t.queueFrame(to, len(head)+sizeOf(data), func(q *queue) addResult { return q.addLarge(head, data...) })
}

// queueFrame calls add to put a frame of size bytes in a node's queue, first starting the node's
// sender goroutine if necessary. It reports whether the frame was queued.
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
	// A closed queue has no sender goroutine, for example because the peer's address was unknown
	// for a while. Start one and try again.
	if result == queueClosed && t.start(to) != nil {
		result = add(&p.queue)
	}
	if result != added {
		p.dropped.Add(1)
	}
	return result == added
}

// start ensures that a sender goroutine is running for node, and returns the node's peer. It
// returns nil if node is the local node or has no address, if there are too many peers, or if the
// transport is closed.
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
		// The previous sender may still be exiting. Wait for it, since a queue allows only one.
		prev := p.exited
		exited := make(chan struct{})
		p.exited = exited
		t.tasks.Go(func() {
			defer close(exited)
			if prev != nil {
				<-prev
			}
			p.run(t.ctx)
		})
	}
	return p
}

// knownPeer returns the peer for node, or nil if it has not been created yet.
func (t *Transport) knownPeer(node ring.NodeID) *peer {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.peers[node]
}

// peerLocked returns the peer for node, creating it if necessary. It returns nil if that would
// exceed Limits.Peers or if the transport is closed. The caller must hold t.mu.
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

// Close closes the listener and all connections, and waits for running Handler calls to return.
// Frames that are still queued are discarded.
func (t *Transport) Close() (err error) {
	defer t.tasks.Wait() // runs after the unlock, because the tasks need mu in order to exit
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
