package transport

import (
	"context"
	"errors"
	"io"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// This file implements the receiving side of a peer's main connection, which carries its ordinary
// frames: one-way messages such as Raft appends. (Urgent frames, such as heartbeats, have a second
// connection; see urgent.go.) The Handler is the layer above the transport. It is told when the
// connection opens (PeerUp) and closes (PeerDown), and receives the frames in between.
//
// Two processes can present the same node ID, after a restart or if a data directory was copied.
// Each process therefore sends a random boot ID in its hello, the first handshake message. When the
// first frame from a new boot ID arrives, confirmBoot marks the previous process as stale, and its
// connections are rejected from then on.

// errReplaced closes the connection of a process that a newer process has replaced. If the old
// process dials again, it is rejected with DuplicateID.
var errReplaced = errors.New("a newer process has connected with the same node ID")

// receiveFrames serves a peer's main connection, passing its frames to the Handler until the
// connection is closed. If the peer already has an incoming connection, receiveFrames first closes
// it and waits for its last Handler call, so that PeerUp and PeerDown alternate and frames stay in
// order.
func (t *Transport) receiveFrames(c *conn, p *peer, h hello) error {
	in := &incoming{c: c, boot: h.boot, done: make(chan struct{})}
	old := p.setIncoming(in)
	defer close(in.done)
	defer p.clearIncoming(in)
	if old != nil {
		if old.boot != h.boot {
			t.log.Warn(
				"a peer connected while another process with its node ID was still connected; closing the "+
					"earlier connection. This is normal after a restart, but if it keeps happening, a node "+
					"is running on a copy of the peer's data directory",
				"peer", p.node, "from", c.RemoteAddr(), "earlier", old.c.RemoteAddr())
		}
		old.c.abort()
		<-old.done
	}

	p.version.Store(uint32(min(t.newest(), h.highest)))
	t.options.Handler.PeerUp(p.node, h.boot)
	defer t.options.Handler.PeerDown(p.node)
	in.setUp(true)
	defer in.setUp(false)
	if err := c.sendHelloReply(h); err != nil {
		return err
	}
	// The peer is evidently alive, so the sender can skip its backoff.
	timeutil.Signal(p.dialNow)
	return c.receiveAll(p.deliver, h.boot)
}

// receiveAll runs a connection's receive loop and sends keepalives until the loop returns. It
// returns nil if the remote side closed the connection at a frame boundary.
func (c *conn) receiveAll(loop func(c *conn, boot uint64) error, boot uint64) (err error) {
	c.withKeepalives(c.t.ctx, func(context.Context) { err = loop(c, boot) })
	if err == io.EOF {
		return nil
	}
	return err
}

// checkGreeting passes the greeting, which is the first frame of a connection, to
// Options.CheckGreeting. Nodes use it to detect a peer that was rolled back to an old copy of its
// data directory. An empty frame means that the peer has no greeting.
func (p *peer) checkGreeting(boot uint64, frame []byte) error {
	switch {
	case len(frame) == 0 || p.t.options.CheckGreeting == nil:
		return nil
	case p.stalePeer(boot): // the greeting of a replaced process is out of date
		return errReplaced
	}
	return p.t.options.CheckGreeting(p.node, boot, frame)
}

// deliver is the receive loop of the main connection. It passes every frame except keepalives to
// the Handler.
func (p *peer) deliver(c *conn, boot uint64) error {
	frames := c.frames(p.t.limits.FrameBytes, p.t.limits.Idle)
	for first := true; ; first = false {
		frame, err := frames.next()
		if err != nil {
			return err
		}
		if first {
			if err := p.checkGreeting(boot, frame); err != nil {
				return err
			}
			if !p.confirmBoot(boot) {
				return errReplaced
			}
		}
		p.receivedBytes.Add(uint64(len(frame)) + frameHeader)
		if len(frame) > 0 {
			p.receivedFrames.Add(1)
			p.t.options.Handler.Frame(p.node, frame)
		}
	}
}
