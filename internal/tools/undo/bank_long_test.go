//go:build long

package undo_test

import (
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

func TestRestore_TearsNoTransferAtManyPointsOnASingleNode(t *testing.T) { checkSingleNode(t, 20, 100) }

func TestRestore_TearsNoTransferAtManyPointsAcrossRestartsAndSplits(t *testing.T) {
	cluster := vegadbtest.StartCluster(t, 3, func(c *vegadb.Config) { c.Partitions = 2 })
	b := newBank(t, cluster.Addrs()...)
	snapshots := func() {
		for _, node := range cluster.Nodes() {
			must(0, node.Snapshot(t.Context()))
		}
	}
	for round := range 3 {
		b.during(func() {
			snapshots()
			split(t, b.db, []int{1, 2, 0}[round], 3+round)
			must(0, cluster.Stop(t.Context(), round))
			must(cluster.Restart(round))
			must(0, cluster.WaitSettled(t.Context()))
			snapshots()
		})
		b.rest()
	}
	b.during(func() { // replicas move
		must(cluster.Add())
		must(0, cluster.WaitSettled(t.Context()))
	})
	b.flushAndCheck(b.db, 100)
}
