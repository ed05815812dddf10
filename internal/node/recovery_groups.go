package node

import (
	"context"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
)

// describe returns what the directory and the recovered groups show about the whole node.
func (r *recovery) describe() *recoveredNode {
	return &recoveredNode{
		ID:            r.dir.Node,
		Joined:        !r.dir.Joined.IsZero(),
		HadPeers:      r.dir.HadPeers(),
		View:          r.meta.View(),
		Founding:      r.dir.Partitions,
		Damaged:       r.lost.IsDamaged,
		Configuration: r.configuration,
	}
}

// restoreGroups creates the replicas that the node had before it stopped, in the mode of this process. The Raft loop
// is not running yet. If the node has neither a cluster nor one to join, it founds a cluster.
func (r *recovery) restoreGroups(ctx context.Context) error {
	state := r.describe()
	if err := state.CheckGroups(r.groups); err != nil {
		return err
	}
	if _, started := r.groups[0].Raft(); !started && !state.Joined && r.meta.View() == nil {
		r.meta.Bootstrap(r.firstMetaState(), raftgroup.Alone(r.dir.Node))
		if err := r.files.WriteMeta(ctx); err != nil {
			return fmt.Errorf("begin the cluster's state: %w", err)
		}
	}
	if err := r.convert(ctx); err != nil {
		return fmt.Errorf("convert the data directory, because --peer-addr was added or removed: %w", err)
	}
	for _, g := range r.groups[1:] {
		if err := r.setUpPartition(g, state.StatusOf(g)); err != nil {
			return err
		}
	}
	r.splitter.Resume()

	g := r.groups[0]
	start := g.RaftConfig()
	if _, raft := g.Raft(); !raft {
		if state.Joined {
			return nil // members.Member.Join will create the replica of the meta group
		}
		start.Hard = raftgroup.HardState{Replica: raftgroup.FirstReplica}
	}
	return r.meta.Start(start)
}

// setUpPartition starts the Raft replica of a recovered partition, or removes the files of one that is gone.
func (r *recovery) setUpPartition(g *datadir.GroupRecovery, status replicaStatus) error {
	p := r.partitions[g.Group()-1]
	r.lost.SetGone(g.Group(), g.Gone())
	switch status {
	case statusRaft:
		return p.StartRaft(g.RaftConfig(), r.splitter.Begin)
	case statusAbsent:
		if p.Number >= r.dir.Partitions && g.Last() == 0 && g.Gone() == 0 {
			return nil // the partition does not exist yet, at least on this node
		}
		return r.files.Drop(p)
	}
	return nil
}

// quarantine returns nil if other nodes will replace a replica that recovery cannot restore. Otherwise it
// returns why, the error of that recovery.
func (r *recovery) quarantine(group int, why error) error {
	g := r.groups[group]
	if r.remover == nil || !r.dir.HadPeers() || g.Damage == nil {
		return why
	}
	hard, only := g.Damage.Lost()
	if !only {
		return why // the log lacks records, perhaps also votes of other groups
	}
	if refusal := r.remover.Quarantine(g.Group(), hard, why, r.loaded[group].Problems); refusal != "" {
		return fmt.Errorf("%w; %s", why, refusal)
	}
	g.Reset()
	return nil
}

// firstMetaState returns the state of a new cluster whose only member is this node.
func (r *recovery) firstMetaState() *meta.State {
	self := meta.Member{Describe: r.network.Describe(), JoinedMs: r.set.Now()}
	state := meta.Bootstrap(r.dir.Cluster, self, r.dir.Partitions, r.opts.Cluster.Replicas)
	state.UsersDoc = r.opts.Cluster.FirstUsers
	state.UsersRevision = 1
	state.Settings = r.firstSettings()
	return state
}
