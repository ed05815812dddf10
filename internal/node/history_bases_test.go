package node

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/verify/bubble"
	"github.com/prakashpandey/vegadb/internal/verify/suite"
)

func TestHistory_GetsANewBaseAfterAGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var skipped atomic.Int64
		began := time.Now()
		o := smallOptions(vfs.NewMem(), wal.Never)
		o.History, o.HistoryDiskPercent = time.Hour, 50
		o.Partitions, o.SnapshotLogBytes = 1, 1<<30
		o.Clock = func() time.Time { return time.Now().Add(time.Duration(skipped.Load())) }
		n := open(t, o)
		defer closeNode(t, n)
		mustPut(t, n, "key", "lost")
		r := n.recorder.Load()
		suite.Eventually(t, "the history has given way", func() bool {
			r.GiveWay()
			return n.Stats().History.WithoutBase == 1
		})
		mustPut(t, n, "key", "recorded")
		if got := n.SnapshotStatus().Written; got > 0 && time.Since(began) < baseAfter {
			t.Errorf("%d rounds of snapshots at once", got)
		}
		suite.Eventually(t, "there is a new base", func() bool {
			mustPut(t, n, "key", "recorded")
			skipped.Add(int64(baseAfter / 10))
			return n.Stats().History.WithoutBase == 0
		})
		if since := n.Stats().History.Since; since.Before(began.Truncate(time.Millisecond)) {
			t.Errorf("the history claims to reach back to %v", since)
		}
	})
}

func TestHistory_NodeThatJoinsListsOnlyItsOwnPartitions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := &peers{t: t, history: time.Hour}
		for range 4 {
			c.add(wal.Never)
			c.settled(min(len(c.nodes), 3))
		}
		n := c.add(wal.Never)
		suite.Eventually(t, "the node has a history of each of its replicas, and of no other partition", func() bool {
			spans := newestSpans(n.recorder.Load().Inventory().Spans)
			for _, p := range n.present() {
				if _, listed := spans[p.Number]; listed != (p.mode.Load() == modeRaft) {
					return false
				}
			}
			return len(spans) > 0 && len(spans) < len(n.present())
		})
	})
}
