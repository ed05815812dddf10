package transport

import (
	"context"
	"errors"
	"io"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// errReplaced closes the connection of a process that is refused with DuplicateID when it dials again.
var errReplaced = errors.New("a newer process has connected with the same node id")

// receiveFrames passes a peer's frames to the Handler until the connection ends.
func (t *Transport) receiveFrames(c *conn, p *peer, h hello) error {
	in := &incoming{c: c, boot: h.boot, done: make(chan struct{})}
	old := p.setIncoming(in)
	defer close(in.done)
	defer p.clearIncoming(in)
	if old != nil {
		if old.boot != h.boot {
			t.log.Warn(
				"a peer has connected while another process with its node id was: "+
					"the earlier connection is closed. This is normal if the peer was restarted; "+
					"if it happens again, a copy of its data directory is running",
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
	if err := c.sendAnswer(h); err != nil {
		return err
	}
	timeutil.Signal(p.dialNow)
	return c.receiveAll(p.deliver, h.boot)
}

// receiveAll runs the receive loop of a connection while it sends keepalives. It is no error if the other side
// closes the connection between two frames.
func (c *conn) receiveAll(loop func(c *conn, boot uint64) error, boot uint64) (err error) {
	c.withKeepalives(c.t.ctx, func(context.Context) { err = loop(c, boot) })
	if err == io.EOF {
		return nil
	}
	return err
}

// checkGreeting checks the first frame of a connection: see Options.Greeting.
func (p *peer) checkGreeting(boot uint64, frame []byte) error {
	switch {
	case len(frame) == 0 || p.t.options.CheckGreeting == nil:
		return nil
	case p.stalePeer(boot): // its greeting is out of date
		return errReplaced
	}
	return p.t.options.CheckGreeting(p.node, boot, frame)
}

// deliver reads frames and passes them on.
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
