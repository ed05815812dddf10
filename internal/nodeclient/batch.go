package nodeclient

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/backoff"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file routes the items of a batch. The caller divides them into groups and sends one call for
// each. A group is a partition number, or a node's index plus the number of partitions.

// Group returns the group of the item with the given key. That is its partition or, if byNode is
// set, the node that currently serves the partition, which may be a follower if allowFollower is set.
func (r *Routes) Group(key []byte, byNode, allowFollower bool) int {
	partition := r.slots.Of(key)
	if byNode {
		if n := r.server(partition, allowFollower); n >= 0 {
			return len(r.parts) + n
		}
	}
	return partition
}

// Direct routes cl to a group. If the group stands for a node, the call is attempted only once, and
// is labeled with the partition of firstKey, the key of its first item.
func (r *Routes) Direct(cl *Call, group int, firstKey []byte) {
	cl.Partition = group
	cl.slots = r.slots
	if group >= len(r.parts) {
		cl.Target = r.nodes[group-len(r.parts)]
		cl.SingleAttempt = true
		cl.Partition = r.slots.Of(firstKey)
	}
}

// RecordItem makes later session reads reflect an item of the batch cl that has the given version.
func (c *Client) RecordItem(cl *Call, version uint64) {
	if toks := c.tokens.Load(); toks != nil && !cl.SingleAttempt {
		toks.record(cl, version)
	}
}

// server returns the index of the node that should serve reads for a partition, or -1 if no such
// node is known and reachable. If allowFollower is set, the node may be a follower.
func (r *Routes) server(partition int, allowFollower bool) int {
	part := &r.parts[partition]
	n := part.Leader()
	if allowFollower {
		if replica := part.Replica(rand.Uint64(), (*Node).health); replica != nil {
			n = replica
		}
	}
	if n == nil || !n.reachable() {
		return -1
	}
	return slices.Index(r.nodes, n)
}

// AwaitRoutes waits until the routes are known. It returns nil if ctx is done or the client is
// closed first.
func (c *Client) AwaitRoutes(ctx context.Context) *Routes {
	var pause backoff.Pause
	for {
		changed := c.changes()
		if r := c.routes.Load(); r != nil || ctx.Err() != nil {
			return r
		}
		c.refreshSoon()
		select {
		case <-changed:
		case <-time.After(pause.NextJittered(retry.ElectPauses, rand.Uint64())):
		case <-ctx.Done():
		case <-c.ctx.Done():
			return nil
		}
	}
}
