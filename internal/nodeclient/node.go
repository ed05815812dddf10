package nodeclient

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/base/network"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// A Node represents one server address and the client's connections to it.
//
// A node starts connecting when a call first needs it. When it disappears from the topology, it is
// retired: it receives no new calls, and its connections are closed once their pending calls have
// finished. A seed node (one listed in Options.Addresses) is then parked, because the client may
// need it again. Any other node is removed.
type Node struct {
	client  *Client
	address string  // address to dial
	links   []*link // for ordinary calls
	seed    bool    // listed in Options.Addresses

	longPolls      *link // see long_polls.go
	startLongPolls sync.Once

	publisher publisher

	started atomic.Bool // modified under client.mu
	retired atomic.Bool // modified under client.mu
	sick    atomic.Bool // whether the topology reports the node as sick
	inUse   bool        // needed for the current topology; guarded by client.mu
	// leadsToSeveral is set once a seed has led to two members at the same time, as a load balancer
	// does. It is guarded by client.mu.
	leadsToSeveral bool
}

// A link maintains one connection to a node. Its goroutine, run, establishes the connection, reads
// from it, and reconnects with exponential backoff when it breaks.
type link struct {
	node *Node
	conn atomic.Pointer[Conn] // nil while disconnected

	mu      sync.Mutex
	lastErr error // why there is no connection; nil before the first attempt; guarded by mu

	needed chan struct{}   // capacity 1; signals that a call needs the node again
	ctx    context.Context // canceled when the node is removed
	cancel context.CancelFunc
}

func newNode(c *Client, address string) *Node {
	n := &Node{client: c, address: address}
	n.publisher.id = rand.Uint64()
	for range c.opts.Connections {
		n.links = append(n.links, newLink(n))
	}
	n.longPolls = newLink(n)
	return n
}

func newLink(n *Node) *link {
	l := &link{node: n, needed: make(chan struct{}, 1)}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	return l
}

// allLinks returns the ordinary links and the link for long polls.
func (n *Node) allLinks() []*link { return append(slices.Clip(n.links), n.longPolls) }

// use starts the node and keeps it from being retired. client.mu must be held.
func (n *Node) use() {
	n.inUse = true
	n.startLocked()
}

// start begins connecting to the node, or reactivates it if it has been retired. It does nothing if
// the node is already active.
func (n *Node) start() {
	if n.started.Load() && !n.retired.Load() {
		return
	}
	n.client.mu.Lock()
	defer n.client.mu.Unlock()
	n.startLocked()
}

// startLocked is like start, but client.mu must be held.
func (n *Node) startLocked() {
	c := n.client
	if c.closed {
		return
	}
	if !n.started.Load() {
		n.started.Store(true)
		for _, l := range n.links {
			c.wg.Go(l.run)
		}
	}
	if n.retired.CompareAndSwap(true, false) {
		for _, l := range n.allLinks() {
			timeutil.Signal(l.needed)
		}
	}
}

// redial ends the backoff of the node's broken links, because there is reason to believe that the node
// is back.
func (n *Node) redial() {
	for _, l := range n.links {
		if l.conn.Load() == nil {
			timeutil.Signal(l.needed)
		}
	}
}

// retire takes the node out of use. The sweeper, which is the goroutine that enforces timeouts,
// closes the node's connections once they are idle. client.mu must be held.
func (n *Node) retire() {
	if n.started.Load() && n.retired.CompareAndSwap(false, true) {
		n.client.sweeper.notify()
	}
}

// conns iterates over the node's open connections.
func (n *Node) conns(yield func(*Conn) bool) {
	if cn := n.longPolls.conn.Load(); cn == nil || yield(cn) {
		n.ordinaryConns(yield)
	}
}

// ordinaryConns is like conns, but omits the connection for long polls.
func (n *Node) ordinaryConns(yield func(*Conn) bool) {
	for _, l := range n.links {
		if cn := l.conn.Load(); cn != nil && !yield(cn) {
			return
		}
	}
}

// closeIdle closes those connections of a retired node that have no pending calls. It reports
// whether all connections were already closed.
func (n *Node) closeIdle() (allClosed bool) {
	allClosed = true
	for cn := range n.conns {
		allClosed = false
		if cn.idle() {
			cn.fail(errRetired)
		}
	}
	return allClosed
}

// errRetired is the reason for closing the connections of a node that is no longer in the topology.
var errRetired = errors.New("the node is no longer in the topology")

// connectFirst starts the node and waits until its first link has either connected or failed to
// connect.
func (n *Node) connectFirst(ctx context.Context) error {
	n.start()
	for {
		changed := n.client.changes()
		if finished, err := n.firstAttempt(ctx); finished {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// firstAttempt reports whether the node's first link has finished an attempt to connect, and
// returns the error if the attempt failed. If ctx is done, the attempt counts as failed.
func (n *Node) firstAttempt(ctx context.Context) (finished bool, err error) {
	err = n.links[0].lastError()
	if n.reachable() { // behind a load balancer, another link may have succeeded instead
		return true, nil
	}
	if err == nil && ctx.Err() != nil {
		err = &Error{Op: "OPEN", Node: n.address, Status: statusTimeout, Cause: ctx.Err()}
	}
	return err != nil, err
}

// reachable reports whether the node has an open connection.
func (n *Node) reachable() bool {
	for range n.ordinaryConns {
		return true
	}
	return false
}

// silent reports whether any of the node's connections is waiting for replies but has received
// nothing for silentAfter.
func (n *Node) silent() bool {
	for cn := range n.ordinaryConns {
		if cn.silent.Load() {
			return true
		}
	}
	return false
}

// health summarizes the state of the node in the form that package retry expects.
func (n *Node) health() retry.Health {
	switch {
	case !n.reachable():
		return retry.Down
	case n.silent():
		return retry.Silent
	case n.sick.Load():
		return retry.Sick
	}
	return retry.Healthy
}

// close stops the node's links and closes their connections.
func (n *Node) close() {
	for _, l := range n.allLinks() {
		l.cancel()
		if cn := l.conn.Load(); cn != nil {
			cn.fail(ErrClosed)
		}
	}
}

// link returns the link assigned to lane, an arbitrary number that spreads calls across the links.
// If that link is disconnected, it returns a connected link instead, provided that there is one.
func (n *Node) link(lane uint32) *link {
	assigned := n.links[int(lane)%len(n.links)]
	if len(n.links) == 1 || assigned.conn.Load() != nil {
		return assigned
	}
	for _, l := range n.links {
		if l.conn.Load() != nil {
			return l
		}
	}
	return assigned
}

// linkOf returns the link on which cl should be sent.
func (n *Node) linkOf(cl *Call) *link {
	if cl.Pin != nil {
		return cl.Pin.link
	}
	if cl.detached.to != nil {
		return n.link(cl.detached.lane)
	}
	if cl.LongPoll {
		return n.longPollLink(n.link(cl.lane))
	}
	return n.link(cl.lane)
}

// lastError returns the error that ended the last connection or connection attempt. It returns nil
// before the first attempt and while the link is connected.
func (l *link) lastError() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lastErr
}

// setError records why the link has no connection.
func (l *link) setError(err error) {
	l.node.client.mu.Lock()
	defer l.node.client.mu.Unlock()
	l.setConnLocked(nil, err)
}

// setConnLocked stores the link's new connection, or the reason why it has none. It updates the
// routes and wakes all calls that are waiting for a connection. client.mu must be held.
func (l *link) setConnLocked(cn *Conn, err error) {
	c := l.node.client
	l.mu.Lock()
	old := l.conn.Swap(cn)
	l.lastErr = err
	l.mu.Unlock()
	if cn != nil && cn.pushes {
		c.refreshSoon() // the client may have missed a topology push
	}
	if cn != nil && l.node.retired.Load() {
		c.sweeper.notify()
	}
	if cn != old || l.node.seed {
		c.reroute()
	}
	c.notifyChangeLocked()
}

// park blocks while the node is retired, until a call needs it again or it is removed.
func (l *link) park() {
	for l.node.retired.Load() && l.ctx.Err() == nil {
		select {
		case <-l.needed:
		case <-l.ctx.Done():
		}
	}
}

// run is the link's goroutine. It connects, serves the connection and reconnects, until the node is
// removed.
func (l *link) run() {
	var pause backoff.Pause
	for l.park(); l.ctx.Err() == nil; l.park() {
		cn, err := l.dial()
		if err != nil {
			l.setError(err)
			if found, ok := errors.AsType[*foreignError](err); ok {
				l.node.client.checkReplaced(found)
			}
		} else {
			l.serve(cn)
			l.setError(&Error{
				Op:     "CONNECTION",
				Node:   l.node.address,
				Status: statusUnavailable,
				Cause:  cn.cause(),
			})
			if cn.reads.Load() > 0 {
				pause.Reset() // the connection worked, so restart the backoff
			}
		}
		wait := pause.NextJittered(retry.DialPauses, rand.Uint64())
		if e, ok := errors.AsType[*Error](err); ok {
			wait = max(wait, e.RetryAfter)
		}
		select {
		case <-time.After(wait):
		case <-l.needed:
			pause.Reset()
		case <-l.ctx.Done():
		}
	}
	l.setError(ErrClosed)
}

// serve runs the connection's reader and writer until the connection breaks. Both have finished by
// the time serve returns.
func (l *link) serve(cn *Conn) {
	stop := context.AfterFunc(l.ctx, func() { cn.fail(ErrClosed) })
	defer stop()
	writerDone := make(chan struct{})
	go func() {
		defer close(writerDone)
		cn.write()
	}()
	cn.read()
	<-writerDone
}

// dial establishes a connection, performs the handshake and installs the connection in the link.
func (l *link) dial() (*Conn, error) {
	opts := &l.node.client.opts
	ctx, cancel := context.WithTimeout(l.ctx, opts.DialTimeout)
	defer cancel()
	raw, err := opts.Dial(ctx, "tcp", l.node.address)
	if err != nil {
		return nil, l.dialError(wire.Unavailable, err)
	}
	// When ctx is done, a deadline in the past interrupts the handshake wherever it is blocked. The
	// callback runs in another goroutine, so it must use only variables that are never reassigned.
	stop := context.AfterFunc(ctx, func() { raw.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	nc := network.WithRawCalls(raw)
	if config := opts.tlsConfig(); config != nil {
		if nc, err = handshakeTLS(ctx, nc, config, l.node.address); err != nil {
			return nil, l.dialError(wire.Unavailable, err)
		}
	}
	hello, rest, err := l.handshake(nc)
	if err == nil && opts.Handshake != nil {
		early := earlyConn{conn: nc, maxFrame: hello.Limits.MaxFrame, unread: rest}
		if stepErr := opts.Handshake(early.roundTrip); stepErr != nil {
			err = l.dialError(wire.Unavailable, stepErr)
		}
		rest = early.unread
	}
	// If stop returns false, the callback has already started and will break the connection, even
	// though the handshake succeeded.
	if err == nil && !stop() {
		err = l.dialError(wire.Unavailable, context.Cause(ctx))
	}
	cn := newConn(l, nc, hello, rest)
	cn.monitored, _ = raw.(network.MonitoredConn)
	if err == nil {
		err = l.node.client.admit(cn)
	}
	if err != nil {
		nc.Close()
		return nil, err
	}
	return cn, nil
}

// handshake sends the client's hello and reads the server's hello. It returns any bytes that were
// read beyond the end of the hello in rest.
func (l *link) handshake(nc net.Conn) (hello wire.ServerHello, rest []byte, err error) {
	opts := &l.node.client.opts
	clientHello := wire.ClientHello{MinVersion: wire.Version1, MaxVersion: wire.Version1, ClientName: opts.Name,
		Features: wire.AllFeatures}
	if opts.NoSessions {
		clientHello.Features &^= wire.FeatureSessions
	}
	if opts.Username != "" || opts.Password != "" {
		clientHello.Auth = wire.AuthPassword
		clientHello.Username = opts.Username
		clientHello.Password = opts.Password
	}
	if _, err := nc.Write(clientHello.Append(nil)); err != nil {
		return hello, nil, l.dialError(wire.Unavailable, fmt.Errorf("sending the handshake: %w", err))
	}
	buf := make([]byte, 0, 1024)
	for {
		payload, n, err := wire.ParseHello(buf)
		if rejected := connectionRejected(buf); rejected != nil {
			return hello, nil, l.dialError(wire.Unavailable, rejected)
		}
		if err != nil {
			return hello, nil, l.dialError(wire.ProtocolError, fmt.Errorf("is this a VegaDB server? %w", err))
		}
		if n > 0 {
			if err := hello.Decode(payload); err != nil {
				return hello, nil, l.dialError(wire.ProtocolError, err)
			}
			return hello, buf[n:], l.checkHello(&hello)
		}
		if len(buf) == cap(buf) {
			buf = slices.Grow(buf, len(buf))
		}
		n, err = nc.Read(buf[len(buf):cap(buf)])
		buf = buf[:len(buf)+n]
		if err != nil && n == 0 {
			return hello, nil, l.dialError(wire.Unavailable, fmt.Errorf("reading the server's handshake: %w", err))
		}
	}
}

// checkHello returns an error if the server has rejected the client, or if its hello shows that the
// client cannot use it.
func (l *link) checkHello(h *wire.ServerHello) error {
	if h.Status != wire.OK {
		return &Error{Op: "CONNECT", Node: l.node.address, Status: Status(h.Status), Message: h.Message,
			RetryAfter: time.Duration(h.RetryAfterMs) * time.Millisecond}
	}
	if h.Version != wire.Version1 {
		return l.dialError(wire.UnsupportedVersion,
			fmt.Errorf("the server chose protocol version %d, which the client did not offer", h.Version))
	}
	if h.Limits.MaxFrame < minMaxFrame {
		return l.dialError(wire.ProtocolError,
			fmt.Errorf("the server's frame limit of %d bytes is too small", h.Limits.MaxFrame))
	}
	if err := l.node.client.checkCluster(l.node, h.NodeID, h.ClusterID); err != nil {
		return l.dialError(wire.InvalidArgument, err)
	}
	return nil
}

// dialError returns the error for a failed connection attempt, or ErrClosed if the link has been
// stopped.
func (l *link) dialError(s wire.Status, cause error) error {
	if l.ctx.Err() != nil {
		return ErrClosed
	}
	return &Error{Op: "CONNECT", Node: l.node.address, Status: Status(s), Cause: cause}
}
