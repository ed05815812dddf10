package status

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file determines from a status report whether the cluster has finished rebalancing.

// Converged returns nil if the cluster has no further changes planned, meaning that all replicas
// are in place and every partition is led by its preferred leader. Otherwise it returns an error
// that describes one of the outstanding changes.
//
// Each partition of the key space is a Raft group. Its Replicas field lists the nodes that host it
// now, and its Target field lists the nodes that should host it, with the preferred leader first.
func Converged(st *wire.ClusterStatus) error {
	if err := ReplicasPlaced(st); err != nil {
		return err
	}
	if st.Paused {
		return nil // the leaders stay where they are
	}
	held := map[string]bool{}
	for _, n := range st.Nodes {
		held[n.ID] = IsHeld(&n)
	}
	for _, p := range st.Partitions {
		if preferred := preferredLeader(&p, held); p.Leader != preferred {
			return fmt.Errorf("partition %d is led by %q instead of its preferred leader %s",
				p.Number, p.Leader, preferred)
		}
	}
	if st.TargetsChange {
		return errors.New("the preferred leader of some partitions is about to change")
	}
	return nil
}

// preferredLeader returns the first node in p's target that is not held back, and whose data does not
// differ from the majority's. If there is none, any leader will do.
func preferredLeader(p *wire.PartitionStatus, held map[string]bool) string {
	for _, node := range p.Target {
		agrees := p.Verification.NoMajority || !slices.Contains(p.Verification.Differing, node)
		if agrees && !held[node] {
			return node
		}
	}
	return cmp.Or(p.Leader, p.Target[0])
}

// ReplicasPlaced is like [Converged], but ignores partition leaders. It returns nil if no move (of
// a replica to another node) or split (of a partition in two) is running or planned, and every
// partition has all of its voters on active nodes, which are neither down, draining nor removed.
//
// It also requires a leader in the meta group, and that no node reports a problem with its user
// accounts.
func ReplicasPlaced(st *wire.ClusterStatus) error {
	if st.Meta.Leader == "" {
		return errors.New("the meta group has no leader")
	}
	if pending := len(st.Moves) + st.MovesWaiting + st.Splits.Waiting; pending > 0 {
		return fmt.Errorf("%d moves or splits have not finished", pending)
	}
	active := map[string]bool{}
	for _, n := range st.Nodes {
		if n.UsersProblem != "" {
			return fmt.Errorf("node %s: %s", n.Name, n.UsersProblem)
		}
		if MayHold(&n) && !n.Absent() {
			active[n.ID] = true
		}
	}
	for _, p := range st.Partitions {
		// With fewer active nodes than configured replicas, one replica per node is the final
		// state.
		if p.Moving || p.Splitting != 0 || len(p.Replicas) != min(st.Replicas, len(active)) {
			return fmt.Errorf("partition %d is moving, splitting or not at its replica count (it has %d replicas)",
				p.Number, len(p.Replicas))
		}
		for _, r := range p.Replicas {
			if r.Role != wire.ReplicaVoter || !active[r.Node] || !slices.Contains(p.Target, r.Node) {
				return fmt.Errorf("partition %d has a %s on node %s that is not in its final state",
					p.Number, r.Role, r.Node)
			}
		}
	}
	return nil
}
