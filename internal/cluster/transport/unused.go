package transport

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// In a large cluster, each node sends frames to only a few of the others. If every pair of nodes
// stayed connected, keepalive traffic would grow with the square of the cluster size. A node
// therefore closes connections that it is not using, and reconnects when it next has a frame to
// send.

// errUnused signals that the connections to a peer are being closed because there is nothing to
// send. No frames are lost in this case.
var errUnused = errors.New("no frames to send to this peer")

// usage records how many frames have been sent to or dropped for a peer, and when activity was last
// observed.
type usage struct {
	frames uint64
	at     time.Time
}

// unused reports whether there have been no frames for the peer for at least Limits.Unused. It
// samples the peer's counters, which avoids recording a timestamp for every frame.
func (p *peer) unused() bool {
	frames := p.sentFrames.Load() + p.dropped.Load()
	if frames != p.usage.frames || p.queue.size()+p.urgent.size() > 0 {
		p.usage = usage{frames, time.Now()}
	}
	return time.Since(p.usage.at) >= p.t.limits.Unused
}

// awaitFrame marks the peer as disconnected, and blocks until a frame is queued for it or ctx is
// done.
func (p *peer) awaitFrame(ctx context.Context) {
	p.mu.Lock()
	p.connected = false
	p.mu.Unlock()
	for p.queue.size() == 0 {
		select {
		case <-p.queue.wake:
		case <-ctx.Done():
			return
		}
	}
	timeutil.Signal(p.queue.wake) // restore the signal for the next connection's write loop
}
