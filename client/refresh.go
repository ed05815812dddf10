package client

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// topologyTimeout limits the time for an answer to a topology request. The pause between two
// requests grows while the topology does not change.
const topologyTimeout = time.Second

// refreshSoon requests the topology in the background. Several calls cause only one request.
func (c *Client) refreshSoon() {
	timeutil.Signal(c.stale)
}

// refreshLoop is the goroutine that sends topology requests.
func (c *Client) refreshLoop() {
	var pause backoff.Pause
	var last time.Time
	for {
		select {
		case <-c.stale:
		case <-c.ctx.Done():
			return
		}
		if time.Since(last) > time.Second {
			pause.Reset()
		}
		before := c.topologyChanges()
		c.refresh()
		last = time.Now()
		if c.topologyChanges() != before {
			pause.Reset()
		}
		if !pause.Sleep(c.ctx, retry.RefreshPauses) {
			return
		}
	}
}

// topologyChanges returns how often the topology has changed.
func (c *Client) topologyChanges() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changeCount
}

// refresh asks one node after the other until one answers. If none can be asked, it connects to the
// addresses in Options again.
func (c *Client) refresh() {
	for _, n := range c.reachableNodes() {
		if c.requestTopology(c.ctx, n) || c.isClosed() {
			return
		}
	}
	if c.routes.Load() != nil {
		for _, n := range c.seeds {
			n.start()
		}
	}
}

// requestTopology requests the topology from a node and reports whether the node answered.
func (c *Client) requestTopology(ctx context.Context, n *node) bool {
	cn := n.link(0).conn.Load()
	return cn != nil && c.requestTopologyOn(ctx, cn)
}

// requestTopologyOn is requestTopology for one connection.
func (c *Client) requestTopologyOn(ctx context.Context, cn *conn) bool {
	ctx, cancel := context.WithTimeout(ctx, topologyTimeout)
	defer cancel()
	cl := c.begin(wire.OpTopology, "")
	defer c.release(cl)
	c.sweeper.setTimeout(cl, true)
	if cn.submit(ctx, cl) {
		cn.await(ctx, cl)
	}
	return cl.repliedWith(wire.OK) && c.receiveTopology(cl.dst, cn)
}

// firstTopology requests the topology from a seed, and reports whether the client now knows where to send calls.
// A server that does not send topologies is a single server.
func (c *Client) firstTopology(ctx context.Context, n *node) bool {
	cn := n.link(0).conn.Load()
	return cn != nil && (!cn.pushes || c.requestTopology(ctx, n))
}
