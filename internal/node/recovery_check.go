package node

import (
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
)

// A replica's votes and acknowledged writes are stored only in the log. A node that has lost part
// of its log, for example because an operator deleted a log file, must therefore not start. If it
// did, a group with no records would look like a single-node group, and this node would serve it
// alone while its real peers served it too (split brain).
//
// Two checks prevent this. The recovery of each group detects gaps in that group's records
// (raftgroup.Recovery.Finish). CheckGroups then compares the groups with each other, with the
// cluster's placement, and with the markers in the data directory.

// recoveredNode summarizes what is known about the node as a whole after its groups have been
// recovered.
type recoveredNode struct {
	ID       ring.NodeID
	Joined   bool // whether the node joined a cluster rather than founding one
	HadPeers bool // whether the directory records that other nodes rely on it
	// Founding is the initial number of partitions, or 0 if all partitions are initial. Later
	// partitions were created by splits.
	Founding int

	// View is the cluster's replicated state according to this node's replica of the meta group. It
	// may be nil.
	View *meta.State

	// Corrupt reports whether a partition's replica is quarantined. If it is nil, no replica is
	// quarantined.
	Corrupt func(group uint32) bool
	// Configuration returns the current configuration of a partition's replica.
	Configuration func(group uint32) *raftgroup.Configuration
}

// CheckGroups verifies that the groups are consistent with each other. It must be called after all
// groups have been recovered and before any of them is started. groups is indexed by group number,
// so the meta group comes first.
func (n *recoveredNode) CheckGroups(groups []*datadir.GroupRecovery) error {
	var errs []error
	hasPeers := n.HadPeers && !n.Joined
	for _, g := range groups[1:] {
		if n.StatusOf(g) == statusCorrupt {
			hasPeers = true
			continue
		}
		_, raft := g.Raft()
		hasPeers = hasPeers || raft || g.Gone() > 0
		if !raft {
			errs = append(errs, n.checkGone(g))
		}
	}
	// The meta group is always a node's first Raft group, and it is never removed.
	if _, raft := groups[0].Raft(); !raft && hasPeers {
		errs = append(errs, raftgroup.StateLost(0,
			"the node belongs to a cluster, but the log has no record of its replica of the meta group"))
	}
	return errors.Join(errs...)
}

// checkGone checks a partition for which the log contains no Raft replica. It returns an error if
// there is evidence that this node should have one.
func (n *recoveredNode) checkGone(g *datadir.GroupRecovery) error {
	// g.Gone is the ID of the last replica whose removal is recorded in the log. A snapshot from a
	// later replica proves that records are missing.
	for _, r := range n.Configuration(g.Group()).Replicas() {
		if g.Gone() > 0 && r.Node == n.ID && r.ID > g.Gone() {
			return raftgroup.StateLost(g.Group(),
				fmt.Sprintf(
					"its snapshot contains replica %d of this node, but the log only records the removal of replica %d",
					r.ID, g.Gone()))
		}
	}
	if n.StatusOf(g) == statusAbsent || n.View == nil {
		return nil // an absent replica serves nothing until the cluster confirms it
	}
	// If the group's leader has reported a configuration, the group had peers at that time.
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

// These are the possible values of replicaStatus.
const (
	statusRaft       replicaStatus = iota // a replica of a Raft group
	statusAbsent                          // no local replica; leftover files will be removed
	statusStandalone                      // a partition that does not use Raft

	// statusCorrupt is a corrupt replica that has been quarantined. It is not modified until its
	// peers replace it.
	statusCorrupt
)

// StatusOf returns the state of a partition after recovery.
func (n *recoveredNode) StatusOf(g *datadir.GroupRecovery) replicaStatus {
	if n.Corrupt != nil && n.Corrupt(g.Group()) {
		return statusCorrupt
	}
	if _, raft := g.Raft(); raft {
		return statusRaft
	}
	// Without Raft state, a partition is standalone only if this node has always been its sole
	// owner. That is not so if the node joined a cluster, if its replica was removed, or if a split
	// created the partition with other members.
	splitOff := n.Founding > 0 && int(g.Group()) > n.Founding
	if n.Joined || g.Gone() > 0 || (splitOff && !n.Configuration(g.Group()).IsAlone(n.ID)) {
		return statusAbsent
	}
	return statusStandalone
}
