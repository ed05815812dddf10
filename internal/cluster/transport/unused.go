package transport

import (
	"context"
	"errors"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
)

// In a large cluster, a node has frames for few of the other nodes. Connections to all of them would
// cost keepalives that grow with the square of the nodes. So a node closes the connections that it does
// not use, and connects again with the next frame.

// errUnused ends the connections to a peer without frames. No frame is lost.
var errUnused = errors.New("there are no frames for this peer")

// usage is the number of frames for a peer so far, and the time at which that number was first seen.
type usage struct {
	frames uint64
	at     time.Time
}

// unused reports whether there was no frame for the peer for Limits.Unused.
func (p *peer) unused() bool {
	frames := p.sentFrames.Load() + p.dropped.Load()
	if frames != p.usage.frames || p.queue.size()+p.urgent.size() > 0 {
		p.usage = usage{frames, time.Now()}
	}
	return time.Since(p.usage.at) >= p.t.limits.Unused
}

// awaitFrame waits without a connection until there is a frame for the peer, or ctx ends.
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
	timeutil.Signal(p.queue.wake) // for the next connection
}
