package transport

import (
	"cmp"
	"context"
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// At 100 Mbit/s, a heartbeat queued behind a 64 MiB value is delayed by five seconds, which is long
// enough to trigger an election. Urgent frames therefore use a separate connection. It exists only
// while the main connection is up, and only the main connection determines whether a peer counts as
// connected and whether frames are reported as lost.
//
// Every linearizable read waits for an exchange of urgent frames, so two shortcuts make it cheap. A
// small frame is written by the goroutine that sends it, if that does not block. And a frame that the
// Handler sends in response to an urgent frame returns on the same connection, where it doubles as
// the TCP acknowledgment.

// urgentBytes limits the size of each peer's urgent queue. Urgent frames are small, and Raft
// resends any that are dropped.
const urgentBytes = 4 << 20

// directBytes is the size of the largest frame that may bypass the queue.
const directBytes = 16 << 10

// SendUrgent is like SendParts, for a small frame that must not wait behind ordinary frames and may
// overtake them. It falls back to the main connection if the urgent connection is down or its queue
// is full.
func (t *Transport) SendUrgent(to ring.NodeID, parts ...[]byte) bool {
	p := t.knownPeer(to)
	size := sizeOf(parts)
	if p != nil && size > 0 && size <= urgentBytes {
		if p.bypass(&p.urgent, p.replyOn.Load(), parts) || p.urgent.add(size, parts) == added {
			return true
		}
	}
	return t.SendParts(to, parts...)
}

// bypass sends a small frame on the calling goroutine instead of adding it to q, and reports whether
// that was possible without blocking or overtaking a queued frame. It uses q's own connection unless
// another one is preferred.
func (p *peer) bypass(q *queue, preferred *conn, parts [][]byte) bool {
	c := q.conn.Load()
	size := sizeOf(parts)
	if c == nil || size == 0 || size > min(directBytes, p.t.limits.FrameBytes) || q.size() > 0 {
		return false
	}
	if !cmp.Or(preferred, c).trySend(parts) {
		return false
	}
	p.sentFrames.Add(1)
	p.sentBytes.Add(uint64(frameHeader + size))
	return true
}

// runUrgent maintains the urgent connection to the peer, redialing it after failures, until ctx is
// done.
func (p *peer) runUrgent(ctx context.Context, addr string) {
	t := p.t
	for ctx.Err() == nil {
		c, reply, err := t.open(ctx, addr, p.node, purposeUrgent)
		if err == nil {
			p.urgent.start(urgentBytes)
			err = p.stream(ctx, c, &p.urgent, func() error { return p.receiveResponses(c, reply.boot) })
			c.release()
			p.urgent.stop()
			p.discard(&p.urgent)
		}
		if ctx.Err() == nil && t.logLimiter.allow("urgent "+p.node.String()) {
			t.log.Warn("the connection for urgent frames to a peer is down; sending them "+
				"on the main connection until it recovers",
				"peer", p.node, "addr", addr, "error", err)
		}
		timeutil.Sleep(ctx, backoff.Jitter(t.limits.PauseMax, rand.Uint64()))
	}
}

// receiveUrgent is the receive loop of an urgent connection. It passes frames to the Handler as
// long as the sending process also has a main connection, and discards them otherwise.
func (p *peer) receiveUrgent(c *conn, boot uint64) error {
	frames := c.frames(urgentBytes, p.t.limits.Idle)
	for first := true; ; first = false {
		frame, err := frames.next()
		if first && err == nil {
			err = p.checkGreeting(boot, frame)
		}
		if err != nil {
			return err
		}
		if len(frame) > 0 {
			p.deliverUrgent(boot, frame, c)
		}
	}
}

// receiveResponses is the receive loop of an urgent connection that this node has dialed.
func (p *peer) receiveResponses(c *conn, boot uint64) error {
	for frames := c.frames(directBytes, p.t.limits.Idle); ; {
		frame, err := frames.next()
		if err != nil {
			return err
		}
		if len(frame) > 0 {
			p.deliverUrgent(boot, frame, nil)
		}
	}
}

// deliverUrgent passes an urgent frame to the Handler if the sending process is between its PeerUp
// and PeerDown calls. Otherwise it discards the frame. Responses use replyOn.
func (p *peer) deliverUrgent(boot uint64, frame []byte, replyOn *conn) {
	p.receivedFrames.Add(1)
	p.mu.Lock()
	in := p.in
	p.mu.Unlock()
	// A different boot ID means that the main connection belongs to another process with the same
	// node ID.
	if in == nil || in.boot != boot {
		return
	}
	in.urgentMu.Lock()
	defer in.urgentMu.Unlock()
	if in.up {
		p.replyOn.Store(replyOn)
		p.t.options.Handler.Frame(p.node, frame)
		p.replyOn.Store(nil)
	}
}

// setUp records whether the peer is between its PeerUp and PeerDown calls. It blocks while the
// Handler is processing an urgent frame, so no urgent frame is delivered after PeerDown.
func (in *incoming) setUp(up bool) {
	in.urgentMu.Lock()
	defer in.urgentMu.Unlock()
	in.up = up
}

func sizeOf(parts [][]byte) (size int) {
	for _, part := range parts {
		size += len(part)
	}
	return size
}
