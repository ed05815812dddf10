package client

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// Counts, scans, backups and watches of a prefix visit all partitions. After a split, the old
// partition no longer has the keys of the new one, and at first only its own replicas know the new
// partition. So the client requests the topology from the node that has answered, before it relies
// on the number of partitions. Scans and counts skip that round trip if the reply shows that the node
// knows no additional partition.

// coversPartition reports whether the successful call is the last page of a partition, or the
// beginning of its backup or of a watch of a prefix.
func (cl *call) coversPartition() bool {
	switch cl.req.Op {
	case wire.OpScan:
		var page wire.ScanPage
		return page.Decode(cl.req.OpFlags, cl.dst) == nil && page.NextCursor&(1<<cursorBits-1) == 0
	case wire.OpBackup:
		var body wire.BackupBody
		return body.Decode(cl.req.OpFlags, cl.value) == nil && (body.Token == 0 || cl.req.OpFlags&wire.BackupAll != 0)
	case wire.OpWatch:
		return cl.req.OpFlags&wire.WatchBegin != 0 && cl.req.OpFlags&wire.WatchPrefix != 0
	}
	return false
}

var errNoTopology = errors.New("the node has not sent its topology")

// learnPartitions makes sure that the client knows every partition that the node knew when it replied to
// a call. It returns false if the node does not send its topology.
func (c *Client) learnPartitions(ctx context.Context, cl *call) bool {
	r := c.routes.Load()
	if r == nil || (cl.replyHas(wire.ReplyPartitions) && int(cl.reply.Partitions) <= len(r.parts)) {
		return true
	}
	return c.requestTopologyOn(ctx, cl.via)
}

// discoverPartitions runs after a call that covers a partition. If the node does not send its
// topology, the reply counts as lost, and the call is repeated once.
func (c *Client) discoverPartitions(ctx context.Context, cl *call, deadline time.Time) error {
	for repeated := false; !c.learnPartitions(ctx, cl); repeated = true {
		cl.try.Outcome = retry.LostSent
		cl.cause = errNoTopology
		if repeated {
			return c.failure(cl, nil)
		}
		if err := c.retryOrFail(ctx, cl, deadline); err != nil {
			return err
		}
	}
	var page wire.ScanPage
	if cl.req.Op != wire.OpScan || cl.partition < 0 ||
		page.Decode(cl.req.OpFlags, cl.dst) != nil || page.NextCursor != 0 {
		return nil
	}
	if cl.raw {
		c.searchPartition(ctx, cl.partition+1)
	}
	if r := c.routes.Load(); r != nil && cl.partition+1 < len(r.parts) {
		// this node does not know the next partition yet
		wire.FinishScanPage(cl.dst, 0, uint64(cl.partition+1)<<cursorBits, page.Len())
	}
	return nil
}

// searchPartition requests the topology from all reachable nodes if the client does not know a
// partition. It reports whether the partition is still missing. A proxy needs this before it ends a
// scan: the earlier pages may have come through another proxy, which already knew of a split.
func (c *Client) searchPartition(ctx context.Context, partition int) (missing bool) {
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
			wg.Go(func() { c.requestTopology(ctx, n) })
		}
	}
	wg.Wait()
	return unknown()
}
