package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// Counts, scans, backups and watches of a prefix visit all partitions. If one of them was just
// split, it no longer shows the keys of the new partition, which only its own replicas know of yet.
// So the client asks the node that has answered for its topology, before it relies on the number of
// partitions.

// coversPartition reports whether the successful call is the last page of a partition, or the
// beginning of its backup or of a watch of a prefix.
func (cl *call) coversPartition() bool {
	switch cl.req.Op {
	case wire.OpScan:
		var page wire.ScanPage
		return page.Decode(cl.req.OpFlags, cl.dst) == nil && page.NextCursor&(1<<cursorBits-1) == 0
	case wire.OpBackup:
		var body wire.BackupBody
		return body.Decode(cl.req.OpFlags, cl.value) == nil && body.Token == 0
	case wire.OpWatch:
		return cl.req.OpFlags&wire.WatchBegin != 0 && cl.req.OpFlags&wire.WatchPrefix != 0
	}
	return false
}

var errNoTopology = errors.New("the node has not sent its topology")

// learnPartitions follows a call that covers a partition. Without the node's topology the reply
// counts as lost, and the call is repeated once.
func (c *Client) learnPartitions(ctx context.Context, cl *call, deadline time.Time) error {
	for repeated := false; c.routes.Load() != nil && !c.askOn(ctx, cl.via); repeated = true {
		cl.try.Outcome, cl.cause = retry.LostSent, errNoTopology
		if repeated {
			return c.failure(cl, nil)
		}
		if err := c.goOn(ctx, cl, deadline); err != nil {
			return err
		}
	}
	var page wire.ScanPage
	if cl.req.Op != wire.OpScan || cl.partition < 0 ||
		page.Decode(cl.req.OpFlags, cl.dst) != nil || page.NextCursor != 0 {
		return nil
	}
	if cl.raw {
		c.lookFor(ctx, cl.partition+1)
	}
	if r := c.routes.Load(); r != nil && cl.partition+1 < len(r.parts) {
		// this node does not know the next partition yet
		wire.FinishScanPage(cl.dst, 0, uint64(cl.partition+1)<<cursorBits, page.Len())
	}
	return nil
}

// lookFor asks all reachable nodes for their topology if the client does not know a partition, and
// reports whether the partition is still missing. A proxy needs that before it ends a scan: the
// earlier pages may have come through another proxy, which alone has heard of a split.
func (c *Client) lookFor(ctx context.Context, partition int) (missing bool) {
	unknown := func() bool {
		r := c.routes.Load()
		return r != nil && partition >= len(r.parts)
	}
	if !unknown() {
		return false
	}
	var wg sync.WaitGroup
	for _, n := range c.reachableNodes() {
		if !n.silent() {
			wg.Go(func() { c.ask(ctx, n) })
		}
	}
	wg.Wait()
	return unknown()
}
