package node

import (
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
)

// amongMany returns a node that knows 900 partitions, and has a replica of none.
func amongMany() *Node {
	n := &Node{clusterParts: clusterParts{cluster: new(cluster), splitter: new(splitter)}}
	n.worker = &worker{n: n, loop: raftgroup.NewLoop(raftgroup.Options{})}
	for i := range 900 {
		p := &Partition{Number: i, sweepList: &n.sweepList}
		p.setMode(modeAbsent)
		n.partitions = append(n.partitions, p)
	}
	return n
}

func TestSweeper_VisitsOnlyReplicasThatAreHereOrHaveJustLeft(t *testing.T) {
	n, round := amongMany(), 0
	all := n.partitions[:899]
	expect := func(when string, rounds, visits, replicas int) {
		t.Helper()
		got := 0
		for range rounds {
			got += len(n.sweepList.update(all, round))
			round++
		}
		if got != visits || n.sweepList.replicas != replicas {
			t.Errorf("%s: %d visits and %d replicas, want %d and %d", when, got, n.sweepList.replicas, visits, replicas)
		}
	}
	expect("without a replica", 3, 0, 0)
	all[517].setMode(modeRaft)
	expect("after an arrival", 2*restAfter, 2*restAfter, 1)
	all[517].setMode(modeAbsent)
	expect("after it has left", restAfter, restAfter, 0)
	round = 4 * restAfter
	expect("much later", 3, 0, 0)
	n.partitions[899].setMode(modeForming)
	expect("during a split", 1, 0, 0)
	all = n.partitions
	expect("after the split", 1, 1, 1)
	clear(all) // a look at any of them would panic
	expect("at rest", 10, 10, 1)
}

func TestMaintain_VisitsGroupsOfOtherNodesOnlyWhileTheyCanNeedWork(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*Node, *meta.State)
		visits int
	}{
		{"at rest", func(*Node, *meta.State) {}, 0},
		{"a split", func(_ *Node, v *meta.State) { v.Placements[899].From = new(meta.SplitFrom) }, 901},
		{"a copy for a split", func(n *Node, _ *meta.State) { n.splitter.copies = map[int]*earlyCopy{7: {}} }, 901},
		{"a conversion", func(n *Node, _ *meta.State) { n.partitions[7].setMode(modeSolo) }, 901},
		{"damage", func(n *Node, _ *meta.State) { n.cluster.lost.damaged = map[uint32]*damagedReplica{7: {}} }, 901},
	} {
		n, view := amongMany(), &meta.State{Placements: make([]meta.Placement, 900)}
		c.change(n, view)
		if got := len(n.worker.groupsToMaintain(view)); got != c.visits {
			t.Errorf("%s: %d groups, want %d", c.name, got, c.visits)
		}
	}
}
