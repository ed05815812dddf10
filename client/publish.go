package client

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// publishTimeout is how long Publish waits for a node that does not answer.
const publishTimeout = time.Second

// publisher keeps the order of the messages to one node. A message that the client has given up on may still be
// on its way, and the next one may overtake it on another connection. So each message carries a generation,
// which rises after a message without a reply. The node drops messages of earlier generations.
type publisher struct {
	id         uint64 // for messages that have no other publisher
	generation atomic.Uint64
}

// setHeader completes the wire.Publisher of a PUBLISH.
func (p *publisher) setHeader(req *wire.Request) {
	req.Flags |= wire.FlagPublisher
	req.Publisher.ID = cmp.Or(req.Publisher.ID, p.id)
	req.Publisher.Generation = p.generation.Load()
}

// noteLostMessage starts a new generation if a PUBLISH got no reply.
func (cl *call) noteLostMessage() {
	if cl.try.Outcome.Unanswered() {
		used := cl.req.Publisher.Generation
		cl.via.link.node.publisher.generation.CompareAndSwap(used, used+1)
	}
}

// Publish sends a message to all clients that have subscribed to a channel (SUBSCRIBE and
// PSUBSCRIBE in the Redis protocol), whichever node or router they are connected to. It returns how many
// clients that were.
//
// If Publish succeeds, each subscriber either gets the message exactly once or loses its connection, and
// the message arrives before any that is published later. After an error that matches ErrUnknownOutcome, the
// message may still arrive. While the cluster has nodes of release 0.3.0 or earlier, the subscribers of a node
// that does not respond miss the message silently.
func (c *Client) Publish(ctx context.Context, channel string, message []byte) (receivers int64, err error) {
	return c.publish(ctx, 0, channel, message)
}

// PublishSharded is Publish for channels of SSUBSCRIBE.
func (c *Client) PublishSharded(ctx context.Context, channel string, message []byte) (receivers int64, err error) {
	return c.publish(ctx, wire.PublishShard, channel, message)
}

func (c *Client) publish(ctx context.Context, flags uint8, channel string, message []byte) (int64, error) {
	cl := c.begin(wire.OpPublish, "")
	defer c.release(cl)
	cl.req.OpFlags = flags | wire.PublishEverywhere
	cl.value = wire.AppendPublish(nil, channel, message)
	cl.raw = true
	cl.partition = AnyPartition
	err := c.do(ctx, cl)
	cl.noteLostMessage()
	if errors.Is(err, ErrUnsupported) { // an older node only serves its own subscribers
		return rawClient{c}.ForwardMessage(ctx, wire.Publisher{}, flags != 0, channel, message)
	}
	if err != nil {
		return 0, err
	}
	receivers, err := wire.DecodeInt(cl.dst)
	if err != nil {
		return 0, c.malformed(cl, err)
	}
	return receivers, nil
}

// ForwardMessage sends a message to each node separately, for another publisher or, if from is zero, for the client.
func (c rawClient) ForwardMessage(
	ctx context.Context, from wire.Publisher, sharded bool, channel string, message []byte,
) (receivers int64, err error) {
	var flags uint8
	if sharded {
		flags = wire.PublishShard
	}
	ctx, cancel := context.WithTimeout(ctx, publishTimeout)
	defer cancel()
	calls := c.callsToAll(ctx, wire.OpPublish, flags, wire.AppendPublish(nil, channel, message))
	for _, cl := range calls {
		cl.req.Publisher = from
	}
	errs := c.doAll(ctx, calls)
	answered := false
	for i, cl := range calls {
		if errs[i] == nil {
			n, bad := wire.DecodeInt(cl.dst)
			if bad != nil {
				errs[i] = c.malformed(cl, bad)
			}
			receivers += n
			answered = answered || bad == nil
		}
		cl.noteLostMessage()
		c.release(cl)
	}
	if answered {
		return receivers, nil
	}
	return 0, errors.Join(errs...)
}

// callsToAll returns the same call for each node that is not known to be down. A call gets one attempt,
// unless it asks for the inventory of the change log. That is repeated until ctx ends, because a node may
// be the only one with a base snapshot, and the connection to it may be from before its restart.
func (c *Client) callsToAll(ctx context.Context, op wire.Op, flags uint8, body []byte) (calls []*call) {
	nodes := c.nodesNotDown()
	awaitConnections(ctx, nodes)
	repeated := op == wire.OpHistory && flags&wire.HistoryInventory != 0
	for _, n := range nodes {
		cl := c.begin(op, "")
		cl.req.OpFlags = flags
		cl.value = body
		cl.raw = true
		cl.target = n
		cl.singleAttempt = n != nil && !repeated
		cl.dst = cl.scratch[:0]
		calls = append(calls, cl)
	}
	return calls
}

// awaitConnections waits a moment for the nodes to which the client is connecting for the first
// time. A call to all nodes is not repeated, so it would leave them out.
func awaitConnections(ctx context.Context, nodes []*node) {
	missing := func(n *node) bool { return n != nil && !n.reachable() }
	if !slices.ContainsFunc(nodes, missing) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, publishTimeout/2)
	defer cancel()
	var wg sync.WaitGroup
	for _, n := range nodes {
		if missing(n) {
			wg.Go(func() { _ = n.connectFirst(ctx) }) // the call reports the error
		}
	}
	wg.Wait()
}

// nodesNotDown returns the nodes that are not known to be down. For a single server it returns one
// nil node, so that route chooses.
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
