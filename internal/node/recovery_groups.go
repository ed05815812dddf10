package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
)

// describe returns what the directory and the recovered groups show about the whole node.
func (r *recovery) describe() *recoveredNode {
	return &recoveredNode{
		ID:            r.dir.Node,
		Joined:        !r.dir.Joined.IsZero(),
		Clustered:     r.dir.Clustered(),
		View:          r.meta.View(),
		Founding:      r.dir.Partitions,
		Damaged:       r.lost.IsDamaged,
		Configuration: func(group uint32) *raftgroup.Configuration { return r.partitions[group-1].Group().Configuration() },
	}
}

// restoreGroups creates the replicas that the node had before it stopped. The Raft loop is not running yet. If the
// node has neither a cluster nor one to join, it begins a cluster with the state that first returns.
func (r *recovery) restoreGroups(ctx context.Context, self meta.Describe, settings []meta.Setting) error {
	state := r.describe()
	if err := state.CheckGroups(r.groups); err != nil {
		return err
	}
	for _, g := range r.groups[1:] {
		if err := r.setUpPartition(g, state.StatusOf(g)); err != nil {
			return err
		}
	}
	r.splitter.Resume()

	g := r.groups[0]
	hard, raft := g.Raft()
	if !raft {
		if state.Joined {
			return nil // members.Member.Join will create the replica of the meta group
		}
		hard = raftgroup.HardState{Replica: raftgroup.FirstReplica}
		if r.meta.View() == nil {
			r.meta.Bootstrap(r.firstMetaState(self, settings), raftgroup.Alone(r.dir.Node))
			if err := r.files.WriteMeta(ctx); err != nil {
				return fmt.Errorf("begin the cluster's state: %w", err)
			}
		}
	}
	return r.meta.Start(hard, g.Tail(), g.Diverged())
}

// refusePeers returns an error if a node without a peer address has groups with replicas on other nodes.
func (r *recovery) refusePeers() error {
	const why = "the data directory belongs to a cluster of several nodes: " +
		"start it with --peer-addr, and the --cluster-secret-file or certificates of its cluster"
	if r.dir.Clustered() {
		return errors.New(why)
	}
	for _, g := range r.groups[1:] {
		if _, ok := g.Raft(); ok || g.Gone() > 0 {
			return errors.New(why)
		}
	}
	return nil
}

// setUpPartition sets the mode of a recovered partition.
func (r *recovery) setUpPartition(g *recoveringGroup, status replicaStatus) error {
	p := r.partitions[g.Group()-1]
	hard, _ := g.Raft()
	r.lost.SetGone(g.Group(), g.Gone())
	switch status {
	case statusDamaged:
		p.SetMode(partition.ModeAbsent)
		r.set.SetClustered()
	case statusRaft:
		return p.StartRaft(raftgroup.RaftConfig{Hard: hard, Entries: g.Tail(), Diverged: g.Diverged()}, r.splitter.Begin)
	case statusAbsent:
		if p.Number >= r.dir.Partitions && g.Last() == 0 && g.Gone() == 0 {
			return nil // the partition does not exist yet, at least on this node
		}
		if err := r.files.Drop(p); err != nil {
			return err
		}
		p.SetMode(partition.ModeAbsent)
		r.set.SetClustered() // other nodes have the data, so the empty table here means nothing
	}
	return nil
}

// quarantine reports whether other nodes will replace a replica that recovery cannot restore. If not, refusal is
// the reason; it is "" if this kind of damage can never be repaired.
func (r *recovery) quarantine(group int, why error) (damaged bool, refusal string) {
	g := r.groups[group]
	if r.remover == nil || !r.dir.Clustered() || g.Damage == nil {
		return false, ""
	}
	hard, only := g.Damage.Lost()
	if !only {
		return false, "" // the log lacks records, perhaps also votes of other groups
	}
	refusal = r.remover.Quarantine(g.Group(), hard, why, r.loaded[group].Problems)
	if refusal != "" {
		return false, refusal
	}
	g.Reset()
	return true, ""
}

// firstMetaState returns the state of a new cluster whose only member is this node.
func (r *recovery) firstMetaState(d meta.Describe, settings []meta.Setting) *meta.State {
	self := meta.Member{JoinedMs: r.set.Now()}
	d.CopyTo(&self)
	state := meta.Bootstrap(r.dir.Cluster, self, r.dir.Partitions, r.opts.Cluster.Replicas)
	state.UsersDoc, state.UsersRevision = r.opts.Cluster.FirstUsers, 1
	state.Settings = settings
	return state
}
