package nodeclient

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file sends a request to every node, or to every leader.

// publishTimeout is how long the client waits for an unresponsive node when it sends a request to
// every node.
const publishTimeout = time.Second

// CallsToAll returns one call with the given request for each node that is not known to be down.
//
// Each call is attempted only once, unless it asks which change log files a node has
// (wire.HistoryInventory). That request is retried until ctx is done, because a single node may
// hold the only base snapshot, and the client's connection to it may date from before the node
// restarted.
func (c *Client) CallsToAll(ctx context.Context, op wire.Op, flags uint8, body []byte) (calls []*Call) {
	nodes := c.nodesNotDown()
	awaitConnections(ctx, nodes)
	retriable := op == wire.OpHistory && flags&wire.HistoryInventory != 0
	for _, n := range nodes {
		cl := c.Begin(op, "")
		cl.Req.OpFlags = flags
		cl.Value = body
		cl.Raw = true
		cl.Target = n
		cl.SingleAttempt = n != nil && !retriable
		cl.Dst = cl.Scratch[:0]
		calls = append(calls, cl)
	}
	return calls
}

// awaitConnections waits briefly for any nodes to which the client is still making its first
// connection. Calls to all nodes are not retried, so these nodes would otherwise be skipped.
func awaitConnections(ctx context.Context, nodes []*Node) {
	unreachable := func(n *Node) bool { return n != nil && !n.reachable() }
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
func (c *Client) nodesNotDown() (all []*Node) {
	r := c.routes.Load()
	if r == nil {
		return []*Node{nil}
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

// Count sends a COUNT with the header and value of template to every node that leads a partition.
// Once all requests have succeeded, it passes each of them to add.
//
// If a leader changes during the operation, a partition could be missed or counted twice, so Count
// discards the replies and queries all leaders again.
func (c *Client) Count(ctx context.Context, template *Call, add func(*Call) error) error {
	if c.routes.Load() != nil {
		var cancel context.CancelFunc
		ctx, cancel = c.WithTimeout(ctx)
		defer cancel()
	}
	var pause backoff.Pause
	for {
		again, err := c.countOnce(ctx, template, add)
		err = c.export(err)
		if !again {
			return err
		}
		c.refreshSoon()
		if !pause.Sleep(ctx, retry.ElectPauses) {
			return err
		}
	}
}

// countOnce makes a single attempt for Count. If again is true, the caller should retry, and return
// err only if it runs out of time.
func (c *Client) countOnce(ctx context.Context, template *Call, add func(*Call) error) (again bool, err error) {
	const op = wire.OpCount
	r := c.routes.Load()
	leaders, allKnown := r.leaders()
	if !allKnown {
		return true, &Error{Op: op.Name(), Status: statusUnavailable, Message: "the leader of a partition is unknown"}
	}
	var calls []*Call
	defer func() { c.ReleaseAll(calls) }()
	targets := distinct(leaders)
	if r == nil {
		targets = []*Node{nil} // a nil target lets Client.route pick the standalone server
	}
	for _, n := range targets {
		cl := c.Begin(op, "")
		calls = append(calls, cl)
		cl.Req = template.Req
		cl.Value = template.Value
		if n != nil {
			cl.Target = n
			cl.SingleAttempt = true
			cl.Partition = slices.Index(leaders, n)
		}
		listPartitions(cl, leaders)
		cl.Dst = cl.Scratch[:0]
	}
	errs := c.DoAll(ctx, calls)
	for i, err := range errs {
		if err == nil {
			continue
		}
		cl := calls[i]
		retriable := cl.SingleAttempt && !cl.OutcomeUnknown() && c.MayTryAgain(cl)
		return retriable && ctx.Err() == nil, err
	}
	// A node counts only the partitions listed in the request, so a newly split partition could
	// have been missed. See newpartitions.go.
	if slices.ContainsFunc(calls, func(cl *Call) bool { return !c.learnPartitions(ctx, cl) }) {
		return true, &Error{Op: op.Name(), Status: statusUnavailable, Cause: errNoTopology}
	}
	if after, _ := c.routes.Load().leaders(); !slices.Equal(leaders, after) {
		return true, &Error{Op: op.Name(), Status: statusUnavailable, Message: "a leader changed during the call"}
	}
	for _, cl := range calls {
		if err := add(cl); err != nil {
			return false, c.Malformed(cl, err)
		}
	}
	return false, nil
}

// listPartitions restricts a COUNT to the partitions that the client believes the target node
// leads. This ensures that each partition is counted only once, even if two nodes both consider
// themselves its leader.
func listPartitions(cl *Call, leaders []*Node) {
	if cl.Target == nil {
		return // standalone server
	}
	var partitions []int
	for p, leader := range leaders {
		if leader == cl.Target {
			partitions = append(partitions, p)
		}
	}
	cl.Req.OpFlags |= wire.CountListed
	cl.Value = append(wire.AppendCountList(nil, partitions), cl.Value...)
}

// leaders returns the leader of each partition, and reports whether all leaders are known. If r is
// nil, as it is for a standalone server, leaders returns nil and true.
func (r *Routes) leaders() (all []*Node, allKnown bool) {
	if r == nil {
		return nil, true
	}
	all = make([]*Node, len(r.parts))
	for p := range r.parts {
		all[p] = r.parts[p].Leader()
		if all[p] == nil {
			return nil, false
		}
	}
	return all, true
}

// distinct returns nodes with duplicates and nil elements removed.
func distinct(nodes []*Node) (all []*Node) {
	for _, n := range nodes {
		if n != nil && !slices.Contains(all, n) {
			all = append(all, n)
		}
	}
	return all
}
