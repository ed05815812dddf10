package node

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

func TestHistory_GetsANewBaseAfterAGap(t *testing.T) {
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
	eventually(t, "the history has given way", func() bool {
		r.GiveWay()
		return n.Stats().History.WithoutBase == 1
	})
	mustPut(t, n, "key", "recorded")
	if got := n.SnapshotStatus().Written; got > 0 && time.Since(began) < baseAfter {
		t.Errorf("%d rounds of snapshots at once", got)
	}
	eventually(t, "there is a new base", func() bool {
		mustPut(t, n, "key", "recorded")
		skipped.Add(int64(baseAfter / 10))
		return n.Stats().History.WithoutBase == 0
	})
	if since := n.Stats().History.Since; since.Before(began.Truncate(time.Millisecond)) {
		t.Errorf("the history claims to reach back to %v", since)
	}
}
