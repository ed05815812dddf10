//go:build integration || long

package node

import (
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// The change log is a history of committed writes that a node retains for Options.History. Undo
// uses it to reconstruct earlier data, by replaying the changes on top of an older snapshot, called
// the base. The recorder writes the change log, and describes it as spans, which are ranges of one
// partition's log indexes.
//
// The tests use a simulated clock (bubble.Test) and in-memory disks without fsync (wal.Never). open
// starts a standalone node. testCluster.add adds a node to a cluster, and awaitConverged(n) waits
// until each partition has n replicas.

// Undo needs a base snapshot and an unbroken change log from that snapshot onward. Here, freeing
// disk space deletes a recorded change, which leaves a gap. The node must report undo as unusable,
// and then promptly make it usable again by writing a new base snapshot.
func TestChangeLog_WritesANewBaseSnapshotAfterAGap(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		began := time.Now()
		o := smallOptions(vfs.NewMem(), wal.Never)
		o.History = time.Hour
		o.HistoryDiskPercent = 50
		o.Partitions = 1
		// Prevent snapshots that are triggered by log size, so that only the gap can cause one.
		o.SnapshotLogBytes = 1 << 30
		n := open(t, o)
		defer closeNode(t, n)
		mustPut(t, n, "key", "lost")
		r := n.changeLog.Recorder()
		// Inventory flushes the record to the change log.
		r.Inventory()
		// Ask for more space than the change log occupies, which deletes the record.
		r.FreeSpace(1 << 30)
		r.Inventory()
		st := n.status.Stats()
		// Undo must be reported as unusable. Reach, given the partition count, lists the partitions
		// whose newest changes have no base snapshot. It must list the only partition, even though
		// that has recorded a change.
		_, missing := changelog.Reach(1, r.Spans(), nil)
		if st.Node.Unusable["undo"] != 1 || len(missing) != 1 || changelog.NewestSpans(r.Spans())[0].Last == 0 {
			t.Errorf("Unusable = %v and Spans() = %v, want both to show the gap", st.Node.Unusable, r.Spans())
		}
		suite.Eventually(t, "a new base snapshot makes undo usable again",
			func() bool { return n.status.Stats().Node.Unusable["undo"] == 0 })
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("undo was unavailable for %v, want at most 5s", took)
		}
		if since := n.status.Stats().ChangeLog.Since; since.Before(began.Truncate(time.Millisecond)) {
			t.Errorf("ChangeLog.Since = %v, want no earlier than the start of the test, %v", since, began)
		}
	})
}

// With five nodes and three replicas per partition, the last node to join hosts only some of the
// partitions. Its change log must list exactly those.
func TestChangeLog_NodeThatJoinsListsOnlyItsOwnPartitions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := &testCluster{t: t, history: time.Hour}
		for range 4 {
			c.add(wal.Never)
			c.awaitConverged(min(len(c.nodes), 3))
		}
		n := c.add(wal.Never)
		suite.Eventually(t, "the node has a change log for exactly the partitions that it replicates", func() bool {
			spans := changelog.NewestSpans(n.changeLog.Recorder().Inventory().Spans)
			for _, p := range n.set.Present() {
				if _, listed := spans[p.Number]; listed != (p.Mode() == partition.ModeRaft) {
					return false
				}
			}
			return len(spans) > 0 && len(spans) < len(n.set.Present())
		})
	})
}
