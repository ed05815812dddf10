package nodeclient

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file fetches the cluster's topology. Nodes normally push each new topology, so after startup
// the client requests one only when it suspects that its copy is out of date, for example after a
// redirect or a reconnection.

// topologyTimeout is the time limit for a single topology request.
const topologyTimeout = time.Second

// refreshSoon schedules a topology refresh in the background. Calls that arrive before the refresh
// starts are coalesced into one request.
func (c *Client) refreshSoon() {
	timeutil.Signal(c.stale)
}

// refreshLoop is the goroutine that performs the refreshes requested by refreshSoon. It backs off
// between requests. A change of the topology resets the backoff, but at most once per second, because
// nodes that cannot reach each other may report different topologies for a whole outage.
func (c *Client) refreshLoop() {
	var pause backoff.Pause
	var last, changedAt time.Time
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
		if c.topologyChanges() != before && time.Since(changedAt) > time.Second {
			changedAt = last
			pause.Reset()
		}
		if !pause.Sleep(c.ctx, retry.RefreshPauses) {
			return
		}
	}
}

// topologyChanges returns the number of times that the topology has changed.
func (c *Client) topologyChanges() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changeCount
}

// refresh requests the topology from each reachable node in turn until one replies. If none does,
// it reconnects to the seeds in Options.Addresses.
func (c *Client) refresh() {
	for _, n := range c.reachableNodes() {
		if c.requestTopology(c.ctx, n) || c.IsClosed() {
			return
		}
	}
	if c.routes.Load() != nil {
		for _, n := range c.seeds {
			n.start()
		}
	}
}

// requestTopology fetches the topology from n and reports whether it received a valid reply.
func (c *Client) requestTopology(ctx context.Context, n *Node) bool {
	cn := n.link(0).conn.Load()
	return cn != nil && c.requestTopologyOn(ctx, cn)
}

// requestTopologyOn is like requestTopology, but uses a specific connection.
func (c *Client) requestTopologyOn(ctx context.Context, cn *Conn) bool {
	ctx, cancel := context.WithTimeout(ctx, topologyTimeout)
	defer cancel()
	cl := c.Begin(wire.OpTopology, "")
	defer c.Release(cl)
	c.sweeper.setTimeout(cl, true)
	if cn.submit(ctx, cl) {
		cn.await(ctx, cl)
	}
	return cl.repliedWith(wire.OK) && c.receiveTopology(cl.Dst, cn)
}

// firstTopology fetches the initial topology from the seed n, and reports whether the client now
// knows where to send calls. A server that does not push topologies is treated as standalone, so no
// request is needed.
func (c *Client) firstTopology(ctx context.Context, n *Node) bool {
	cn := n.link(0).conn.Load()
	return cn != nil && (!cn.pushes || c.requestTopology(ctx, n))
}
