package client

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// askTimeout limits the time for an answer to a topology request. There is a pause between two requests. It
// grows while the answers hold nothing new.
const askTimeout = time.Second

// refreshSoon requests the topology in the background. Several calls cause only one request.
func (c *Client) refreshSoon() {
	select {
	case c.stale <- struct{}{}:
	default:
	}
}

// keepFresh is the goroutine that sends topology requests.
func (c *Client) keepFresh() {
	defer c.wg.Done()
	var pause retry.Pause
	var last time.Time
	for {
		select {
		case <-c.stale:
		case <-c.closing:
			return
		}
		if time.Since(last) > time.Second {
			pause.Reset()
		}
		before := c.viewed()
		c.refresh(c.ctx)
		last = time.Now()
		if c.viewed() != before {
			pause.Reset()
		}
		if !timeutil.Sleep(c.ctx, pause.Take(retry.RefreshPauses(), rand.Uint64())) {
			return
		}
	}
}

// viewed returns how often the topology has changed.
func (c *Client) viewed() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.views
}

// refresh asks one node after the other until one answers. If none can be asked, it connects to the
// addresses in Options again.
func (c *Client) refresh(ctx context.Context) bool {
	for _, n := range c.reachableNodes() {
		if c.ask(ctx, n) {
			return true
		}
		if ctx.Err() != nil {
			return false
		}
	}
	if c.routes.Load() != nil {
		for _, n := range c.seeds {
			n.start()
		}
	}
	return false
}

// ask requests the topology from a node and reports whether the node answered.
func (c *Client) ask(ctx context.Context, n *node) bool {
	for i := range n.links {
		if cn := n.links[i].conn.Load(); cn != nil {
			return c.askOn(ctx, cn)
		}
	}
	return false
}

// askOn is ask for one connection.
func (c *Client) askOn(ctx context.Context, cn *conn) bool {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	cl := c.begin(wire.OpTopology, "")
	defer c.release(cl)
	c.sweeper.stamp(cl, true)
	cn.roundTrip(ctx, cl)
	if cl.try.Outcome != retry.Replied || cl.try.Status != wire.OK {
		return false
	}
	return c.learn(cl.dst, cn)
}

// firstTopology requests the topology from the first server. A server that does not send topologies is a
// single server.
func (c *Client) firstTopology(ctx context.Context, n *node) {
	if cn := n.link(0).conn.Load(); cn != nil && cn.pushes {
		c.ask(ctx, n)
	}
}
