package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// restoreGroups creates the replicas that the node had before it stopped. The loop is not running yet.
func (n *Node) restoreGroups(ctx context.Context, recovered []*recoveringGroup) error {
	state := &recoveredNode{
		ID:            n.dir.Node,
		Joined:        !n.dir.Joined.IsZero(),
		Clustered:     n.dir.Clustered(),
		View:          n.meta.View(),
		Founding:      n.dir.Partitions,
		Damaged:       n.lost.IsDamaged,
		Configuration: func(group uint32) *raftgroup.Configuration { return n.partitions[group-1].Group().Configuration() },
	}
	if err := state.CheckGroups(recovered); err != nil {
		return err
	}
	for _, r := range recovered[1:] {
		if err := n.setUpPartition(r, state.StatusOf(r)); err != nil {
			return err
		}
	}
	n.splitter.Resume()
	return n.setUpMeta(ctx, recovered[0], state.Joined)
}

// refusePeers returns an error if a node without a peer address has groups with replicas on other nodes.
func refusePeers(dir *datadir.Dir, groups []*recoveringGroup) error {
	const why = "the data directory belongs to a cluster of several nodes: " +
		"start it with --peer-addr, and the --cluster-secret-file or certificates of its cluster"
	if dir.Clustered() {
		return errors.New(why)
	}
	for _, g := range groups[1:] {
		if _, ok := g.Raft(); ok || g.Gone() > 0 {
			return errors.New(why)
		}
	}
	return nil
}

// setUpPartition sets the mode of a recovered partition.
func (n *Node) setUpPartition(r *recoveringGroup, f replicaStatus) error {
	p := n.partitions[r.Group()-1]
	hard, _ := r.Raft()
	n.lost.SetGone(r.Group(), r.Gone())
	switch f {
	case statusDamaged:
		p.SetMode(partition.ModeAbsent)
		n.SetClustered()
	case statusRaft:
		return p.StartRaft(raftgroup.RaftConfig{Hard: hard, Entries: r.Tail(), Diverged: r.Diverged()}, n.splitter.Begin)
	case statusAbsent:
		if p.Number >= n.dir.Partitions && r.Last() == 0 && r.Gone() == 0 {
			return nil // the partition does not exist yet, at least on this node
		}
		if err := n.files.Drop(p); err != nil {
			return err
		}
		p.SetMode(partition.ModeAbsent)
		n.SetClustered() // other nodes have the data, so the empty table here means nothing
	}
	return nil
}

// setUpMeta restores the meta group, or creates it.
func (n *Node) setUpMeta(ctx context.Context, r *recoveringGroup, joined bool) error {
	hard, raft := r.Raft()
	if !raft {
		if joined {
			return nil // join will create it
		}
		hard = raftgroup.HardState{Replica: raftgroup.FirstReplica}
		if n.meta.View() == nil {
			if err := n.beginCluster(ctx); err != nil {
				return err
			}
		}
	}
	return n.meta.Start(hard, r.Tail(), r.Diverged())
}

// beginCluster writes the state of a new cluster with one member to disk.
func (n *Node) beginCluster(ctx context.Context) error {
	d := n.network.Describe()
	self := meta.Member{JoinedMs: n.now.Now()}
	d.CopyTo(&self)
	state := meta.Bootstrap(n.dir.Cluster, self, n.dir.Partitions, n.opts.Cluster.Replicas)
	state.UsersDoc, state.UsersRevision = n.opts.Cluster.FirstUsers, 1
	if n.byDefault {
		state.Settings = []meta.Setting{{Key: metagroup.SettingAutoSplit, Value: metagroup.On}}
	}
	n.meta.Bootstrap(state, raftgroup.Alone(n.dir.Node))
	if err := n.files.WriteMeta(ctx); err != nil {
		return fmt.Errorf("begin the cluster's state: %w", err)
	}
	return nil
}

// quarantine reports whether other nodes will replace a replica that recovery cannot restore. If not, refusal is
// the reason; it is "" if this kind of damage can never be repaired.
func (n *Node) quarantine(g *recoveringGroup, why error, problems []snapshot.Problem) (damaged bool, refusal string) {
	if n.remover == nil || !n.dir.Clustered() || g.Damage == nil {
		return false, ""
	}
	hard, only := g.Damage.Lost()
	if !only {
		return false, "" // the log lacks records, perhaps also votes of other groups
	}
	refusal = n.remover.Quarantine(g.Group(), hard, why, problems)
	if refusal != "" {
		return false, refusal
	}
	g.Reset()
	return true, ""
}
