package client

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// publishTimeout is how long the client waits for an unresponsive node when it sends a request to
// every node.
const publishTimeout = time.Second

// A publisher preserves the order of the messages published through one node.
//
// A message that the client has given up on may still be in transit, and a later message could
// overtake it on another connection. To prevent reordering, each message carries a generation
// number, which is incremented whenever a message receives no reply. The node discards messages
// from earlier generations.
type publisher struct {
	id         uint64 // random
	generation atomic.Uint64
}

// setHeader fills in the publisher ID and generation of a PUBLISH request.
func (p *publisher) setHeader(req *wire.Request) {
	req.Flags |= wire.FlagPublisher
	req.Publisher.ID = p.id
	req.Publisher.Generation = p.generation.Load()
}

// recordLostMessage starts a new generation if cl is a PUBLISH that received no reply.
func (cl *call) recordLostMessage() {
	if cl.try.Outcome.Unanswered() {
		used := cl.req.Publisher.Generation
		cl.via.link.node.publisher.generation.CompareAndSwap(used, used+1)
	}
}

// Publish sends message to every client that is subscribed to channel, by name or by pattern, and
// returns the number of receivers. It reaches subscribers on all nodes and routers, including Redis
// clients that use SUBSCRIBE or PSUBSCRIBE.
//
// If Publish succeeds, each subscriber either receives the message exactly once or loses its
// connection, and the message arrives before any message that is published later. If Publish
// returns [ErrUnknownOutcome], the message may still be delivered.
func (c *Client) Publish(ctx context.Context, channel string, message []byte) (receivers int64, err error) {
	return c.publish(ctx, 0, channel, message)
}

// PublishSharded is like [Client.Publish], but publishes to a shard channel, to which Redis clients
// subscribe with SSUBSCRIBE.
func (c *Client) PublishSharded(ctx context.Context, channel string, message []byte) (receivers int64, err error) {
	return c.publish(ctx, wire.PublishShard, channel, message)
}

// publish sends the message to one node, which distributes it to the whole cluster.
func (c *Client) publish(ctx context.Context, flags uint8, channel string, message []byte) (int64, error) {
	cl := c.begin(wire.OpPublish, "")
	defer c.release(cl)
	cl.req.OpFlags = flags | wire.PublishEverywhere
	cl.value = wire.AppendPublish(nil, channel, message)
	cl.raw = true
	cl.partition = AnyPartition
	err := c.do(ctx, cl)
	cl.recordLostMessage()
	if err != nil {
		return 0, err
	}
	receivers, err := wire.DecodeInt(cl.dst)
	if err != nil {
		return 0, c.malformed(cl, err)
	}
	return receivers, nil
}

// callsToAll returns one call with the given request for each node that is not known to be down.
//
// Each call is attempted only once, unless it asks which change log files a node has
// (wire.HistoryInventory). That request is retried until ctx is done, because a single node may
// hold the only base snapshot, and the client's connection to it may date from before the node
// restarted.
func (c *Client) callsToAll(ctx context.Context, op wire.Op, flags uint8, body []byte) (calls []*call) {
	nodes := c.nodesNotDown()
	awaitConnections(ctx, nodes)
	retriable := op == wire.OpHistory && flags&wire.HistoryInventory != 0
	for _, n := range nodes {
		cl := c.begin(op, "")
		cl.req.OpFlags = flags
		cl.value = body
		cl.raw = true
		cl.target = n
		cl.singleAttempt = n != nil && !retriable
		cl.dst = cl.scratch[:0]
		calls = append(calls, cl)
	}
	return calls
}

// awaitConnections waits briefly for any nodes to which the client is still making its first
// connection. Calls to all nodes are not retried, so these nodes would otherwise be skipped.
func awaitConnections(ctx context.Context, nodes []*node) {
	unreachable := func(n *node) bool { return n != nil && !n.reachable() }
	if !slices.ContainsFunc(nodes, unreachable) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, publishTimeout/2)
	defer cancel()
	var wg sync.WaitGroup
	for _, n := range nodes {
		if unreachable(n) {
			wg.Go(func() { _ = n.connectFirst(ctx) }) // the call itself will report the error
		}
	}
	wg.Wait()
}

// nodesNotDown returns the nodes that are not known to be down. For a standalone server, it returns
// a single nil element, which leaves the choice of node to route.
func (c *Client) nodesNotDown() (all []*node) {
	r := c.routes.Load()
	if r == nil {
		return []*node{nil}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, n := range r.nodes {
		if c.topology == nil || i >= len(c.topology.Nodes) || c.topology.Nodes[i].State != wire.StateDown {
			all = append(all, n)
		}
	}
	return distinct(all)
}
