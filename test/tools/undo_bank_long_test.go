//go:build long

package tools

import (
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// Undo rebuilds the state of the database at a past time from a snapshot and the writes recorded
// after it. A transfer may span partitions, which are rebuilt separately, so undo must include or
// exclude both halves together.
//
// startTraffic starts the clients and records their requests, and CheckUndo checks each restored
// state against that record. split(t, db, p) splits partition p in two. must(v, err) returns v and
// panics on an error; must(0, err) checks a lone error. bubble.Test runs a test on a simulated
// clock and network, so sleeps and timeouts take no real time.

// Clients transfer money between accounts in transactions while the cluster restarts nodes, splits
// partitions and adds a node. Undo then restores many past points in time, and none of them may
// contain half of a transfer. Package test/faults has a similar test that kills nodes but does not
// move replicas.
func TestRestore_KeepsTransfersAtomicAcrossRestartsAndSplits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions = 2 })
		db := connect(t, cluster.Addrs()...)
		work := startTraffic(t, db)
		snapshots := func() {
			for _, node := range cluster.Nodes() {
				must(0, node.Snapshot(t.Context()))
			}
		}
		// Each round splits a different partition (1, 2, then 0) and restarts a different node.
		for round := range 3 {
			snapshots()
			split(t, db, []int{1, 2, 0}[round])
			must(0, cluster.Stop(t.Context(), round))
			must(cluster.Restart(round))
			must(0, cluster.WaitSettled(t.Context()))
			snapshots()
		}
		must(cluster.Add())
		must(0, cluster.WaitSettled(t.Context()))
		work.Stop()
		// Restore and check 100 points in time.
		work.CheckUndo(db, 100)
	})
}
