//go:build simulated

package world

import (
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file checks which nodes the cluster holds back from leading: none without a fault, never more
// than a minority of a group, and none for long after it has recovered.

// A group is a partition or the meta group.
type group struct {
	name   string
	leader string
	term   uint64
	voters []string
}

func groupsOf(st *wire.ClusterStatus) []group {
	all := []group{{"the meta group", st.Meta.Leader, st.Meta.Term, st.Meta.Voters}}
	for _, p := range st.Partitions {
		all = append(all, group{fmt.Sprint("partition ", p.Number), p.Leader, p.Term, p.Voters})
	}
	return all
}

// checkTerms returns an error if the term of a group has grown by more than limit.
func checkTerms(before, after *wire.ClusterStatus, limit int) error {
	now := groupsOf(after)
	for i, g := range groupsOf(before) {
		if terms := int(now[i].term - g.term); terms > limit {
			return fmt.Errorf("%s had %d elections or transfers, but may have %d", g.name, terms, limit)
		}
	}
	return nil
}

// heldNodes returns the IDs of the nodes that are held back.
func heldNodes(st *wire.ClusterStatus) (ids []string) {
	for _, n := range st.Nodes {
		if status.IsHeld(&n) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// heldMajority describes a group of which more than a minority is held back, or returns "".
func heldMajority(st *wire.ClusterStatus) string {
	held := heldNodes(st)
	for _, g := range groupsOf(st) {
		free := slices.DeleteFunc(slices.Clone(g.voters), func(id string) bool { return slices.Contains(held, id) })
		if len(g.voters) > 2 && 2*len(free) <= len(g.voters) {
			return fmt.Sprintf("only %d of the %d voters of %s may lead", len(free), len(g.voters), g.name)
		}
	}
	return ""
}

// checkVerdict is called when the node on m changes its verdict. It fails the run if the node is held
// back although there has been no fault. Graceful restarts, load and the operator's commands are not
// faults.
func (m *machine) checkVerdict(v fitness.Verdict) {
	if !v.Held || !v.Cause.IsFault() {
		return
	}
	w := m.w
	w.countEvent("held back: " + v.Cause.String())
	w.observer.add(m.number, HeldBack{v.Cause})
	if !w.disturbed {
		w.fail("a cluster without faults holds node %d back: %v, %+v", m.number, v.Cause, v.Evidence)
	}
}

// awaitRelease waits until the cluster has converged and holds no node back.
func (w *World) awaitRelease(limit time.Duration) bool {
	for began := time.Now(); w.awaitConvergence(); time.Sleep(3 * time.Second) {
		held := heldNodes(w.placed)
		if len(held) == 0 {
			return true
		}
		if time.Since(began) > limit {
			w.fail("node %d is still held back %v after it has recovered", w.machineOf(held[0]).number, limit)
		}
	}
	return false
}
