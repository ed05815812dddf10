package node

import (
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
)

// Only the log contains the votes and acknowledged writes of a replica. A node that has lost a part
// of its log must not start, for example after an operator has deleted one of its files. Otherwise
// a group without any records would look like the group of a single node, and this node would serve
// it alone, while its real peers serve it too (split brain). Two checks prevent this. The recovery
// of each group finds gaps (raftgroup.Recovery.Finish). CheckGroups compares the groups with each
// other, with the cluster's placement, and with the markers in the data directory.

// recoveredNode contains the information about the whole node after the recovery of its groups.
type recoveredNode struct {
	ID       ring.NodeID
	Joined   bool // the node joined an existing cluster; otherwise it created one
	HadPeers bool // the data directory records that other nodes rely on this one
	Founding int  // initial number of partitions; 0: all. The others were split off

	// replicated state of the cluster, as known to this node's replica of the meta group; may be nil
	View *meta.State

	// Damaged reports whether a partition's replica is in quarantine. nil: none is.
	Damaged func(group uint32) bool
	// Configuration returns the current configuration of a partition's replica.
	Configuration func(group uint32) *raftgroup.Configuration
}

// CheckGroups checks the groups together, after each has been recovered and before any of them starts.
// groups are in the order of their numbers, the meta group first.
func (n *recoveredNode) CheckGroups(groups []*datadir.GroupRecovery) error {
	var errs []error
	hasPeers := n.HadPeers && !n.Joined
	for _, g := range groups[1:] {
		if n.StatusOf(g) == statusDamaged {
			hasPeers = true
			continue
		}
		_, raft := g.Raft()
		hasPeers = hasPeers || raft || g.Gone() > 0
		if !raft {
			errs = append(errs, n.checkGone(g))
		}
	}
	// The meta group is the first Raft group of a node, and is never removed.
	if _, raft := groups[0].Raft(); !raft && hasPeers {
		errs = append(errs, raftgroup.StateLost(0,
			"the node belongs to a cluster, but the log has no record of its replica of the meta group"))
	}
	return errors.Join(errs...)
}

// checkGone checks a partition of which this node seems to have no replica with peers. It looks for
// evidence that there was one.
func (n *recoveredNode) checkGone(g *datadir.GroupRecovery) error {
	// A snapshot of a later replica than the one whose removal is in the log.
	for _, r := range n.Configuration(g.Group()).Replicas() {
		if g.Gone() > 0 && r.Node == n.ID && r.ID > g.Gone() {
			return raftgroup.StateLost(g.Group(),
				fmt.Sprintf(
					"its snapshot contains replica %d of this node, but the log only records the removal of replica %d",
					r.ID, g.Gone()))
		}
	}
	if n.StatusOf(g) == statusAbsent || n.View == nil {
		return nil // nothing is served of an absent replica until the cluster confirms it
	}
	// The group had peers when its leader reported this configuration.
	if pl := n.View.Group(uint64(g.Group())); pl != nil && pl.ActualIndex > 0 {
		return raftgroup.StateLost(g.Group(),
			fmt.Sprintf("the cluster has recorded its configuration at index %d, "+
				"but the log has no replica except this node's own",
				pl.ActualIndex))
	}
	return nil
}

// replicaStatus is the state of a partition after recovery.
type replicaStatus uint8

// The states.
const (
	statusRaft       replicaStatus = iota // a replica of a Raft group
	statusAbsent                          // this node has no replica; its remaining files are removed
	statusStandalone                      // a group without Raft

	// A damaged replica in quarantine: it does not change until its peers have replaced it.
	statusDamaged
)

// StatusOf returns the state of a partition after recovery.
func (n *recoveredNode) StatusOf(g *datadir.GroupRecovery) replicaStatus {
	if n.Damaged != nil && n.Damaged(g.Group()) {
		return statusDamaged
	}
	if _, raft := g.Raft(); raft {
		return statusRaft
	}
	splitOff := n.Founding > 0 && int(g.Group()) > n.Founding
	if n.Joined || g.Gone() > 0 || (splitOff && !n.Configuration(g.Group()).IsAlone(n.ID)) {
		return statusAbsent
	}
	return statusStandalone
}
