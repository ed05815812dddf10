package nodeclient

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/retry"
)

// This file makes sure that operations which visit every partition (counts, scans, backups and
// prefix watches) do not miss a partition that has just been split off.
//
// After a split, the original partition no longer holds the keys that moved, and at first only its
// own replicas know that the new partition exists. For example, suppose that the client knows
// partitions 0 to 2, and that partition 0 moves half of its keys to a new partition 3. A scan of
// partitions 0 to 2 would succeed, but silently omit those keys.
//
// Before relying on the number of partitions, the client therefore requests the topology (the list
// of nodes and partitions) from the node that replied. If the reply already reflected the split,
// that node knows about partition 3. Scans and counts skip this round trip if the reply shows that
// the node knows of no additional partitions.

// coversPartition reports whether a successful call accounts for a whole partition. That is the
// case for the last page of a partition in a scan, and for the first request of a backup or a
// prefix watch.
func (cl *Call) coversPartition() bool {
	switch cl.Req.Op {
	case wire.OpScan:
		var page wire.ScanPage
		// A scan cursor holds the partition number in its high bits and the position within that
		// partition in its low cursorBits bits. If the low bits are zero, the next page starts
		// another partition or the scan is complete.
		return page.Decode(cl.Req.OpFlags, cl.Dst) == nil && page.NextCursor&(1<<CursorBits-1) == 0
	case wire.OpBackup:
		// A request starts a backup if it has no backup token yet, or has the BackupAll flag, which
		// fixes one point in time for all partitions.
		var body wire.BackupBody
		return body.Decode(cl.Req.OpFlags, cl.Value) == nil && (body.Token == 0 || cl.Req.OpFlags&wire.BackupAll != 0)
	case wire.OpWatch:
		return cl.Req.OpFlags&wire.WatchBegin != 0 && cl.Req.OpFlags&wire.WatchPrefix != 0
	}
	return false
}

var errNoTopology = errors.New("the node did not send its topology")

// learnPartitions ensures that the client knows every partition that the node knew when it replied
// to cl. It returns false if the node's topology was needed but could not be fetched.
func (c *Client) learnPartitions(ctx context.Context, cl *Call) bool {
	r := c.routes.Load()
	if r == nil || (cl.ReplyHas(wire.ReplyPartitions) && int(cl.Reply.Partitions) <= len(r.parts)) {
		return true
	}
	return c.requestTopologyOn(ctx, cl.Via)
}

// discoverPartitions updates the topology after a call that covers a partition. If the node does
// not send its topology, the reply is treated as lost and the call is retried once. If the reply
// ends a scan even though more partitions exist, its cursor is rewritten to continue with the next
// partition.
func (c *Client) discoverPartitions(ctx context.Context, cl *Call, deadline time.Time) error {
	for retried := false; !c.learnPartitions(ctx, cl); retried = true {
		cl.Try.Outcome = retry.LostSent
		cl.cause = errNoTopology
		if retried {
			return c.failure(cl, nil)
		}
		if err := c.retryOrFail(ctx, cl, deadline); err != nil {
			return err
		}
	}
	var page wire.ScanPage
	if cl.Req.Op != wire.OpScan || cl.Partition < 0 ||
		page.Decode(cl.Req.OpFlags, cl.Dst) != nil || page.NextCursor != 0 {
		return nil
	}
	// A raw call is one that a proxy is forwarding. See SearchPartition for why it needs a wider
	// search.
	if cl.Raw {
		c.SearchPartition(ctx, cl.Partition+1)
	}
	if r := c.routes.Load(); r != nil && cl.Partition+1 < len(r.parts) {
		// The node does not know about the next partition yet, so it ended the scan too early.
		wire.FinishScanPage(cl.Dst, 0, uint64(cl.Partition+1)<<CursorBits, page.Len())
	}
	return nil
}

// SearchPartition requests the topology from all reachable nodes if the client does not know the
// given partition, and reports whether the partition is still unknown afterward.
//
// A proxy must do this before it ends a scan, because the earlier pages may have been served by
// another proxy that already knew about a split.
func (c *Client) SearchPartition(ctx context.Context, partition int) (missing bool) {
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
