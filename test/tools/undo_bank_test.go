//go:build integration || long

package tools

import (
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/testkit/background"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests cover undo, which rebuilds the state of the database at a past time from a snapshot
// and the writes recorded after it. They run a workload that transfers money between accounts in
// transactions, and take snapshots along the way. The accounts may be in different partitions, yet
// no restored state may contain half of a transfer.
//
// work.Await(n) waits for n more successful requests. work.CheckUndo(db, n) flushes the database,
// and then restores and checks the state before the flush and at n random times. split(t, db, p)
// splits partition p in two, and must(0, err) panics on an error. bubble.Test runs a test on a
// simulated clock and network, so sleeps and timeouts take no real time.

// onDisk returns a node option that selects a temporary data directory and the given number of
// partitions.
func onDisk(t *testing.T, partitions int) func(*vegadb.Config) {
	dir := t.TempDir()
	return func(c *vegadb.Config) { c.InMemory, c.DataDir, c.Fsync, c.Partitions = false, dir, "never", partitions }
}

// startTraffic starts the workload and waits until it has made some progress.
func startTraffic(t *testing.T, db *client.Client) *background.Traffic {
	seed := suite.Seed(t)
	work := background.Start(t, db, background.Options{Seed: seed})
	work.Await(20)
	return work
}

func TestRestore_KeepsTransfersAtomicOnASingleNode(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		node := vegadbtest.Start(t, onDisk(t, 3))
		db := connect(t, node.Addr())
		work := startTraffic(t, db)
		for range 3 {
			must(0, node.Snapshot(t.Context()))
			work.Await(40)
		}
		work.Stop()
		work.CheckUndo(db, 10)
	})
}

func TestRestore_KeepsTransfersAtomicInAClusterThatSplits(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 2, func(c *vegadb.Config) { c.Partitions = 2 })
		db := connect(t, cluster.Addrs()...)
		work := startTraffic(t, db)
		must(0, cluster.Nodes()[0].Snapshot(t.Context()))
		split(t, db, 1)
		work.Await(20)
		must(0, cluster.Nodes()[1].Snapshot(t.Context()))
		work.Await(20)
		work.Stop()
		work.CheckUndo(connect(t, inprocess.StartRouter(t, cluster.Addrs()).Addr()), 6)
	})
}
