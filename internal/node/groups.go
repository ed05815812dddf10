package node

import (
	"context"
	"errors"
	"fmt"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/reconfig"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/monoclock"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/node/split"
)

// groups creates this node's replicas of Raft groups: after recovery, when a cluster begins, and
// when a group first contacts this node.
type groups struct {
	*cluster
	files    *snapshots.Store
	now      *monoclock.Clock
	splitter *split.Splitter
}

// restore creates the replicas that the node had before it stopped. The worker is not running yet.
func (g *groups) restore(ctx context.Context, recovered []*recoveringGroup) error {
	state := &recoveredNode{
		ID:            g.dir.Node,
		Joined:        !g.dir.Joined.IsZero(),
		Clustered:     g.dir.Clustered(),
		View:          g.meta.View(),
		Founding:      g.dir.Partitions,
		Damaged:       func(group uint32) bool { return g.lost.IsDamaged(group) },
		Configuration: func(group uint32) *raftgroup.Configuration { return g.partitions[group-1].Group().Configuration() },
	}
	if err := state.CheckGroups(recovered); err != nil {
		return err
	}
	for _, r := range recovered[1:] {
		if err := g.setUpPartition(r, state.StatusOf(r)); err != nil {
			return err
		}
	}
	g.splitter.Resume()
	return g.setUpMeta(ctx, recovered[0], state.Joined)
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
func (g *groups) setUpPartition(r *recoveringGroup, f replicaStatus) error {
	p := g.partitions[r.Group()-1]
	hard, _ := r.Raft()
	g.lost.setGone(r.Group(), r.Gone())
	switch f {
	case statusDamaged:
		p.SetMode(partition.ModeAbsent)
		g.set.SetClustered()
	case statusRaft:
		return g.addRaft(p, raftgroup.RaftConfig{Hard: hard, Entries: r.Tail(), Diverged: r.Diverged()})
	case statusAbsent:
		if p.Number >= g.dir.Partitions && r.Last() == 0 && r.Gone() == 0 {
			return nil // the partition does not exist yet, at least on this node
		}
		if err := g.files.Drop(p); err != nil {
			return err
		}
		p.SetMode(partition.ModeAbsent)
		g.set.SetClustered() // other nodes have the data, so the empty table here means nothing
	}
	return nil
}

// addRaft adds p as a Raft group. Either the worker is not running yet, or it calls addRaft itself.
func (g *groups) addRaft(p *partition.Partition, start raftgroup.RaftConfig) error {
	return p.StartRaft(start, g.splitter.Begin)
}

// setUpMeta restores the meta group, or creates it.
func (g *groups) setUpMeta(ctx context.Context, r *recoveringGroup, joined bool) error {
	hard, raft := r.Raft()
	if !raft {
		if joined {
			return nil // join will create it
		}
		hard = raftgroup.HardState{Replica: raftgroup.FirstReplica}
		if g.meta.View() == nil {
			if err := g.beginCluster(ctx); err != nil {
				return err
			}
		}
	}
	return g.meta.Start(hard, r.Tail(), r.Diverged())
}

// beginCluster writes the state of a new cluster with one member to disk.
func (g *groups) beginCluster(ctx context.Context) error {
	d := g.network.Describe()
	self := meta.Member{JoinedMs: g.now.Now()}
	d.CopyTo(&self)
	state := meta.Bootstrap(g.dir.Cluster, self, g.dir.Partitions, g.o.Replicas)
	state.UsersDoc, state.UsersRevision = g.o.FirstUsers, 1
	if g.autoSplit {
		state.Settings = []meta.Setting{{Key: metagroup.SettingAutoSplit, Value: metagroup.On}}
	}
	g.meta.Bootstrap(state, raftgroup.Alone(g.self))
	if err := g.files.WriteMeta(ctx); err != nil {
		return fmt.Errorf("begin the cluster's state: %w", err)
	}
	return nil
}

// createOnFirstMessage creates an empty replica when a group first contacts this node, if the
// group's placement includes this node. On the worker.
func (g *groups) createOnFirstMessage(m *raftgroup.Message) {
	view := g.meta.View()
	to := m.Raft.GetTo()
	if m.Group == 0 || int(m.Group) > len(g.partitions) || view == nil {
		return
	}
	if m.Raft.GetType() == raftpb.MsgVote || m.Raft.GetType() == raftpb.MsgPreVote {
		g.splitter.KeepVote(m)
		return
	}
	p := g.partitions[m.Group-1]
	pl := view.Group(uint64(m.Group))
	gone := g.lost.goneUpTo(m.Group)
	if pl == nil || p.Mode() != partition.ModeAbsent || g.lost.IsDamaged(m.Group) ||
		!reconfig.ShouldCreate(pl, g.self, to, gone) {
		return
	}
	p.Open()
	if err := g.addRaft(p, raftgroup.RaftConfig{Hard: raftgroup.HardState{Replica: to}}); err != nil {
		g.fatal("create a replica", err)
	}
}
