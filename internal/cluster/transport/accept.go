package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/syserr"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// This file implements the accepting side of the handshake. Every connection begins with a hello, a
// message in which the dialing node identifies itself and states the connection's purpose (frames,
// a snapshot, a call, and so on). The accepting side reads the hello, decides whether to admit the
// peer, and serves the connection according to that purpose. The dialing side is in dial.go.

// accept accepts connections until the listener is closed.
func (t *Transport) accept() {
	for {
		raw, err := t.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // for example, too many open files
			if t.logLimiter.allow("accept") {
				t.log.Error("failed to accept a peer connection", "error", err)
			}
			if !timeutil.Sleep(t.ctx, t.limits.PauseMin) {
				return
			}
			continue
		}
		c := t.track(raw)
		if c == nil {
			return
		}
		t.addHandshake(c)
		t.tasks.Go(func() {
			defer c.release()
			t.serve(c)
		})
	}
}

// addHandshake registers a connection whose handshake is in progress. If the limit has been
// reached, it closes the oldest such connection. A legitimate node completes its handshake in
// milliseconds, so slow clients cannot lock it out by holding connections open.
func (t *Transport) addHandshake(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.handshakes) >= t.limits.Handshakes {
		t.handshakes[0].abort()
		t.handshakes = slices.Delete(t.handshakes, 0, 1)
	}
	t.handshakes = append(t.handshakes, c)
}

// removeHandshake unregisters a connection that was added by addHandshake.
func (t *Transport) removeHandshake(c *conn) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.handshakes = slices.DeleteFunc(t.handshakes, func(other *conn) bool { return other == c })
}

// serve performs the handshake on an incoming connection, and then serves the connection until it
// is closed.
func (t *Transport) serve(c *conn) {
	from := host(c)
	h, err := c.acceptHello(t.failures.delay(from))
	if errors.Is(err, errWrongSecret) {
		c.Write((&helloReply{version: t.newest(), code: WrongSecret, text: errWrongSecret.Error()}).append(nil))
		c.drain()
	}
	t.removeHandshake(c)
	if err != nil {
		t.failures.add(from)
		// Don't log connections that close without sending anything. Port scanners and load
		// balancer health checks do this routinely, and some of them reset the connection.
		hungUp := err == io.EOF || syserr.Is(err, syserr.ConnectionReset)
		if !hungUp && t.ctx.Err() == nil && t.logLimiter.allow("handshake "+from) {
			t.log.Warn("handshake on the peer port failed",
				"from", c.RemoteAddr(), "error", err)
		}
		return
	}
	p, rejection := t.admit(h)
	if rejection != nil {
		t.sendRejection(c, h, rejection)
		return
	}
	defer t.removeEstablished(h)

	err = t.servePurpose(c, p, h)
	if err != nil && t.ctx.Err() == nil && t.logLimiter.allow(h.purpose.String()+from) {
		t.log.Warn("closed a peer's connection",
			"peer", h.from, "from", c.RemoteAddr(), "purpose", h.purpose, "error", err)
	}
}

// sendRejection logs why a hello was rejected and sends the reason to the peer.
func (t *Transport) sendRejection(c *conn, h hello, rejection *RejectedError) {
	if t.logLimiter.allow(rejection.Code.String() + h.from.String()) {
		level := slog.LevelWarn
		if rejection.Code == CopyRunning || rejection.Code == DuplicateID {
			level = slog.LevelError
		}
		t.log.Log(t.ctx, level, "rejected a connection from a peer", "peer", h.from, "from", c.RemoteAddr(),
			"purpose", h.purpose, "reason", rejection.Code, "text", rejection.Text)
	}
	if rejection.Code == WrongCluster && t.options.WrongCluster != nil && !h.to.IsZero() {
		t.options.WrongCluster(h.cluster, h.to)
	}
	b := (&helloReply{version: t.newest(), code: rejection.Code, text: rejection.Text}).append(nil)
	// The tag authenticates the reply with the cluster secret, if one is configured.
	c.Write(append(b, c.proof.tag(b)...))
}

// servePurpose replies to an accepted hello, and then runs the receive logic for the connection's
// purpose until the connection is finished.
func (t *Transport) servePurpose(c *conn, p *peer, h hello) error {
	if h.purpose == purposeFrames {
		// receiveFrames sends the reply itself, after it has replaced the peer's previous
		// connection.
		return t.receiveFrames(c, p, h)
	}
	if err := c.sendHelloReply(h); err != nil {
		return err
	}
	switch h.purpose {
	case purposeSnapshot:
		return t.receiveSnapshot(c, h)
	case purposeUrgent:
		return c.receiveAll(p.receiveUrgent, h.boot)
	case purposeCall:
		return t.receiveCall(c, h)
	}
	t.receiveRequests(c) // checkHello has rejected all other purposes
	return nil
}

// host returns the connection's remote address without the port.
func host(c *conn) string {
	host, _, _ := net.SplitHostPort(c.RemoteAddr().String())
	return host
}

// acceptHello performs the first half of the handshake on the accepting side. It first sleeps for
// delay, which throttles hosts with recent failures. It then sets up TLS and exchanges nonces if
// they are configured, and reads and authenticates the hello.
func (c *conn) acceptHello(delay time.Duration) (hello, error) {
	if !timeutil.Sleep(c.t.ctx, delay) {
		return hello{}, ErrClosed
	}
	ctx, cancel := context.WithTimeout(c.t.ctx, c.t.limits.Handshake)
	defer cancel()
	if err := c.SetDeadline(time.Now().Add(c.t.limits.Handshake)); err != nil {
		return hello{}, err
	}
	if err := c.upgrade(ctx, false); err != nil {
		if errors.As(err, new(tls.RecordHeaderError)) {
			err = fmt.Errorf("the remote side does not use TLS, but this node's peer port does; use the "+
				"same peer TLS settings on both nodes: %w", err)
		}
		return hello{}, err
	}
	if err := c.beginProof(false); err != nil {
		return hello{}, err
	}
	var received bytes.Buffer
	h, err := readHello(io.TeeReader(c, &received))
	if err == nil {
		err = c.proof.readTag(c, received.Bytes())
	}
	return h, err
}

// sendHelloReply accepts the hello and completes the handshake on the accepting side. When it
// returns without an error, the connection is ready for use.
func (c *conn) sendHelloReply(h hello) error {
	c.version = min(c.t.newest(), h.highest)
	reply := helloReply{
		version: c.version,
		node:    c.t.options.Node,
		cluster: c.t.options.Cluster,
		boot:    c.t.options.Boot,
	}
	if err := c.SetDeadline(time.Now().Add(c.t.limits.Handshake)); err != nil {
		return err
	}
	b := reply.append(nil)
	if err := c.send(append(b, c.proof.tag(b)...)); err != nil {
		return err
	}
	return c.introduce(h, h.from)
}

func reject(code RejectionCode, format string, args ...any) *RejectedError {
	return &RejectedError{Code: code, Text: fmt.Sprintf(format, args...)}
}

// checkHello returns a rejection if a hello is invalid, is addressed to another node or cluster, or
// offers no protocol version that this node accepts.
func (t *Transport) checkHello(h hello) *RejectedError {
	self := t.options.Node
	cluster := t.options.Cluster
	nonMember := h.cluster.IsZero()
	knownPurpose := h.purpose >= purposeFrames && h.purpose <= purposeUrgent
	servesPurpose := knownPurpose && (h.purpose != purposeRequests || t.options.Requests != nil)
	switch {
	case h.highest < clusterversion.Oldest:
		return reject(WrongVersion,
			"the connecting node runs a release older than %s, which cannot share a cluster with the "+
				"node it dialed; %s", clusterversion.OldestRelease, clusterversion.SkipAdvice)
	case h.highest < t.oldest():
		return reject(WrongVersion,
			"the connecting node supports peer protocol versions %d to %d, but the cluster requires "+
				"version %d; upgrade the connecting node to a newer release",
			h.lowest, h.highest, t.oldest())
	case h.lowest > t.newest():
		return reject(WrongVersion,
			"the connecting node supports peer protocol versions %d to %d, but the node it dialed supports "+
				"only %d to %d; %s",
			h.lowest, h.highest, t.oldest(), t.newest(), clusterversion.SkipAdvice)
	case h.from.IsZero() || !servesPurpose:
		return reject(BadRequest, "the hello has no node ID or an unsupported purpose")
	// The boot ID is chosen at random when a process starts, so it distinguishes this process from
	// another one with the same node ID.
	case h.from == self && h.boot == t.options.Boot:
		return reject(OwnAddress, "the node has dialed its own address")
	case h.from == self:
		return reject(CopyRunning,
			"both nodes have the ID %s, so one is running on a copy of the other's data directory; stop "+
				"one of them, and give each node its own data directory", self)
	case nonMember && h.purpose != purposeCall:
		return reject(BadRequest, "only calls are accepted without a cluster ID")
	case !nonMember && cluster.IsZero():
		return reject(WrongCluster, "this node does not belong to a cluster yet")
	case !nonMember && h.cluster != cluster:
		return reject(WrongCluster,
			"this node belongs to cluster %.8s…, but the connecting node belongs to %.8s…; check "+
				"the peer addresses", cluster, h.cluster)
	case h.to.IsZero() && h.purpose != purposeCall:
		return reject(BadRequest, "the hello does not specify the expected node ID")
	case !h.to.IsZero() && h.to != self:
		return reject(WrongNode, "this address belongs to node %s, not node %s", self, h.to)
	}
	return nil
}

// admit decides whether to accept an incoming connection. An accepted connection counts against the
// connection limits until the caller calls removeEstablished. The returned peer is nil if the
// sender is not a cluster member.
func (t *Transport) admit(h hello) (*peer, *RejectedError) {
	if rejection := t.checkHello(h); rejection != nil {
		return nil, rejection
	}
	if nonMember := h.cluster.IsZero(); nonMember {
		return nil, t.establish(h)
	}
	if t.options.Admit != nil {
		if err := t.options.Admit(h.from, h.boot); err != nil {
			if rejection, ok := errors.AsType[*RejectedError](err); ok {
				return nil, rejection
			}
			return nil, reject(NotAdmitted, "%v", err)
		}
	}
	t.mu.Lock()
	p := t.peerLocked(h.from)
	closed := t.closed
	t.mu.Unlock()
	switch {
	case closed:
		return nil, reject(Busy, "this node is shutting down")
	case p == nil:
		return nil, reject(Busy, "this node already knows %d nodes, which is its limit", t.limits.Peers)
	case p.stalePeer(h.boot):
		return nil, reject(DuplicateID, "a newer process has connected with the same node ID %s, so a copy "+
			"of the data directory is in use; stop one of the two processes", h.from)
	}
	return p, t.establish(h)
}

// establish counts a new connection against the connection limits, or returns a rejection if one of
// them has been reached.
func (t *Transport) establish(h hello) *RejectedError {
	t.mu.Lock()
	defer t.mu.Unlock()
	nonMember := h.cluster.IsZero()
	switch {
	case t.established >= t.limits.Connections:
		return reject(Busy, "this node has reached its limit of %d incoming connections", t.established)
	case h.purpose == purposeSnapshot && t.receiving >= t.limits.Snapshots:
		return reject(Busy, "this node has reached its limit of %d concurrent incoming "+
			"snapshots; try again", t.receiving)
	case nonMember && t.nonMemberCalls >= t.limits.NonMemberCalls:
		return reject(Busy, "this node has reached its limit of %d concurrent calls from non-members; try again",
			t.nonMemberCalls)
	}
	t.countEstablished(h, 1)
	return nil
}

func (t *Transport) removeEstablished(h hello) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.countEstablished(h, -1)
}

// countEstablished adds n to every connection counter that applies to h. The caller must hold t.mu.
func (t *Transport) countEstablished(h hello, n int) {
	t.established += n
	if h.purpose == purposeSnapshot {
		t.receiving += n
	}
	if h.cluster.IsZero() {
		t.nonMemberCalls += n
	}
}
