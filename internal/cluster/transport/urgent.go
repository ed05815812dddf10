package transport

import (
	"context"
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// A heartbeat that waits behind a value of 64 MiB for five seconds, at 100 Mbit/s, causes an
// election. So urgent frames have their own connection. It exists only while the main connection
// does, and only the main connection determines whether a peer is connected and whether frames were lost.

// urgentBytes bounds the urgent frames that wait for one peer. They are small, and Raft repeats
// those that are dropped.
const urgentBytes = 4 << 20

// SendUrgent is SendParts for a small frame that must not wait behind others, and may overtake
// them. Without a connection for urgent frames, it uses the main connection.
func (t *Transport) SendUrgent(to ring.NodeID, parts ...[]byte) bool {
	p := t.knownPeer(to)
	size := sizeOf(parts)
	if p != nil && size > 0 && size <= urgentBytes && p.urgent.add(size, parts) == added {
		return true
	}
	return t.SendParts(to, parts...)
}

// runUrgent keeps a connection for urgent frames until ctx ends.
func (p *peer) runUrgent(ctx context.Context, addr string) {
	t := p.t
	for ctx.Err() == nil {
		c, _, err := t.open(ctx, addr, p.node, purposeUrgent)
		if err == nil {
			p.urgent.start(urgentBytes)
			err = p.stream(ctx, c, &p.urgent)
			c.release()
			p.urgent.stop()
			p.discard(&p.urgent)
		}
		if ctx.Err() == nil && t.logLimiter.allow("urgent "+p.node.String()) {
			t.log.Warn("no connection for urgent frames to a peer; they go with the others meanwhile",
				"peer", p.node, "addr", addr, "error", err)
		}
		timeutil.Sleep(ctx, backoff.Jitter(t.limits.PauseMax, rand.Uint64()))
	}
}

// receiveUrgent passes a peer's urgent frames to the Handler, as long as the same process has a
// main connection.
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
			p.receivedFrames.Add(1)
			p.deliverUrgent(boot, frame)
		}
	}
}

// deliverUrgent passes an urgent frame to the Handler, between PeerUp and PeerDown of the process
// that has sent it.
func (p *peer) deliverUrgent(boot uint64, frame []byte) {
	p.mu.Lock()
	in := p.in
	p.mu.Unlock()
	if in == nil || in.boot != boot {
		return
	}
	in.urgentMu.Lock()
	defer in.urgentMu.Unlock()
	if in.up {
		p.t.options.Handler.Frame(p.node, frame)
	}
}

// setUp records whether the Handler is between PeerUp and PeerDown. It waits for an urgent frame
// that is being handled.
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
