package node

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// amongMany returns a node that knows 900 partitions, and has a replica of none.
func amongMany() *Node {
	n := new(Node)
	n.Set = partition.NewSet(partition.Config{Memory: store.NewMemory(0), Founding: 1, MaxPartitions: 900})
	n.partitions = n.Partitions()
	n.partitions[0].SetMode(partition.ModeAbsent)
	return n
}

func TestSweeper_VisitsOnlyReplicasThatAreHereOrHaveJustLeft(t *testing.T) {
	n, round := amongMany(), 0
	list := sweepList{until: make([]int, 900)}
	all := n.partitions[:899]
	expect := func(when string, rounds, visits, replicas int) {
		t.Helper()
		got := 0
		for range rounds {
			got += len(list.update(all, round, n.TakeModeChange()))
			round++
		}
		if got != visits || list.replicas != replicas {
			t.Errorf("%s: %d visits and %d replicas, want %d and %d", when, got, list.replicas, visits, replicas)
		}
	}
	expect("without a replica", 3, 0, 0)
	all[517].SetMode(partition.ModeRaft)
	expect("after an arrival", 2*restAfter, 2*restAfter, 1)
	all[517].SetMode(partition.ModeAbsent)
	expect("after it has left", restAfter, restAfter, 0)
	round = 4 * restAfter
	expect("much later", 3, 0, 0)
	n.partitions[899].SetMode(partition.ModeForming)
	expect("during a split", 1, 0, 0)
	all = n.partitions
	expect("after the split", 1, 1, 1)
	clear(all) // a look at any of them would panic
	expect("at rest", 10, 10, 1)
}
