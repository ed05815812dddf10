//go:build integration || long

package node

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This file tests how a node that was down catches up with its peers, either from the leader's log
// or from a snapshot. File system hooks, one for each node in c.hooks, block or slow down reads in
// order to hold a node in one phase.
//
// The clusters run with a simulated clock and network (bubble.Test), and have these helpers:
//
//	awaitConverged(n)                wait until each partition has n replicas
//	powerOff(i), start(i)            cut the power to node i; restart it
//	putMany(want, prefix, n, value)  write n keys and record them in want
//	awaitReplicated(want)            wait until every running replica holds want
//	awaitReason(i, text)             wait until node i reports a problem containing text
//	split(p, q)                      move half of partition p to a new partition q

// missWrites starts a three-node cluster with one partition and makes node 2 fall behind. It stops
// that node, writes more entries than the others cache in memory, and calls save on them
// periodically to write snapshots. It returns the cluster and the data written.
//
// save determines how node 2 can catch up. Scheduler.Checkpoint retains the log for absent members,
// whereas Scheduler.Write does not, so that the node needs a snapshot.
func missWrites(t *testing.T, save func(*snapshots.Scheduler, context.Context) error) (*testCluster, map[string]string) {
	c := &testCluster{t: t, partitions: 1}
	for range 3 {
		c.add(wal.Always)
	}
	c.awaitConverged(3)
	c.powerOff(2)
	want := map[string]string{}
	for _, prefix := range []string{"a", "b", "c", "d"} {
		c.putMany(want, prefix, 100, strings.Repeat(prefix, 7000))
		// Give the leader time to notice that the node is down.
		time.Sleep(time.Second)
		for _, n := range c.nodes[:2] {
			if err := save(n.snapshots, t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	return c, want
}

// onRead returns a file system hook that calls f before each read of a file whose name has the
// given suffix.
func onRead(suffix string, f func()) func(vfs.Op) error {
	return func(op vfs.Op) error {
		if op.Kind == vfs.OpRead && strings.HasSuffix(op.Name, suffix) {
			f()
		}
		return nil
	}
}

// A node that has fallen behind must catch up from the leader's log on disk, without a snapshot.
// This must work after a split and after restarts of the other nodes, and a hung log read must not
// block new writes.
func TestCatchUp_NeedsNoSnapshotAfterRestartsASplitAndAHungRead(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, want := missWrites(t, (*snapshots.Scheduler).Checkpoint)
		// While node 2 is down, split partition 0 and restart the other nodes, so that the entries
		// it needs are only on disk. Then block their log reads.
		c.split(0, 1)
		hung := make(chan struct{})
		for i := range 2 {
			c.powerOff(i)
			c.start(i)
			c.hooks[i].set(onRead(".wal", func() { <-hung }))
		}
		c.start(2)
		suite.Eventually(t, "a read of the log hangs", func() bool {
			return c.nodes[0].loop.ReadBytes()+c.nodes[1].loop.ReadBytes() > 0
		})
		// Writes must succeed while the read for node 2 hangs. Once the read resumes, node 2 must
		// catch up from the log alone.
		c.putMany(want, "during", 10, "the hung read")
		close(hung)
		c.awaitReplicated(want)
		if got := c.nodes[2].status.Stats().Cluster.Snapshots.Received; got != 0 {
			t.Errorf("the node received %d snapshots, want 0", got)
		}
	})
}

func TestCatchUp_NodeIsNotReadyWhileItLoadsASnapshot(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, want := missWrites(t, (*snapshots.Scheduler).Write)
		c.start(2)
		// Node 2 needs a snapshot to catch up. Block it while it loads that snapshot.
		loaded := make(chan struct{})
		c.hooks[2].set(onRead(".snap", func() {
			if len(c.nodes[2].receiver.Loading()) > 0 {
				<-loaded
			}
		}))
		c.awaitReason(0, "is loading a snapshot of partition 0")
		if why := c.nodes[2].status.WhyNotReady(); why == "" {
			t.Error("WhyNotReady() is empty while a snapshot is loading, want a reason")
		}
		close(loaded)
		c.awaitReplicated(want)
		suite.Eventually(t, "the node is ready", func() bool { return c.nodes[2].status.WhyNotReady() == "" })
	})
}

// The replace-after setting is how long a node may be down before the cluster replaces its
// replicas. A node whose startup takes longer than that is still alive, so its replicas must not be
// moved to other nodes.
func TestReplaceAfter_DoesNotReplaceANodeThatIsStillLoading(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startPeers(t, 4, wal.Always)
		c.awaitConverged(3)
		c.putMany(map[string]string{}, "k", 1000, strings.Repeat("x", 7000))
		replicas := func() []string {
			var all []string
			for _, p := range c.nodes[0].status.ClusterStatus(t.Context()).Partitions {
				all = append(all, p.Target...)
			}
			slices.Sort(all)
			return all
		}
		before := replicas()
		// Restart node 3 with each log read delayed, so that its startup takes longer than the 4s
		// of replace-after.
		c.administer(wire.AdminRequest{Op: wire.AdminSettings, Key: "replace-after", Value: "4s"})
		c.powerOff(3)
		c.hooks[3].set(onRead(".wal", func() { time.Sleep(300 * time.Millisecond) }))
		started := make(chan struct{})
		go func() {
			defer close(started)
			c.start(3)
		}()
		c.awaitReason(0, "is starting")
		<-started
		if after := replicas(); !slices.Equal(before, after) {
			t.Errorf("replica placement changed from %v to %v, want no change", before, after)
		}
	})
}
