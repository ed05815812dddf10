package node

import (
	"cmp"
	"context"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file contains the last steps of startup recovery, which turn the Raft groups whose logs have
// been replayed into running replicas. Group 0 is the meta group, and group i+1 is partition i.
//
// At this point, each partition has one of four statuses. It is a Raft replica, which must be
// started; absent, if this node has no replica of it; standalone, if it does not use Raft; or
// corrupt, in which case it stays untouched until its peers replace it. The node's mode is Raft if
// it has a peer address and standalone otherwise.

// describe summarizes the state of the node based on the data directory and the recovered groups.
func (r *recovery) describe() *recoveredNode {
	return &recoveredNode{
		ID:            r.dir.Node,
		Joined:        !r.dir.Joined.IsZero(),
		HadPeers:      r.dir.HadPeers(),
		View:          r.meta.View(),
		Founding:      r.dir.Partitions,
		Corrupt:       r.lost.IsCorrupt,
		Configuration: r.configuration,
	}
}

// restoreGroups recreates the replicas that the node had before it stopped, converting them to this
// process's mode if necessary. If the node does not belong to a cluster and is not joining one, it
// founds a new cluster. The Raft loop must not be running yet.
func (r *recovery) restoreGroups(ctx context.Context) error {
	state := r.describe()
	if err := state.CheckGroups(r.groups); err != nil {
		return err
	}
	if _, started := r.groups[0].Raft(); !started && !state.Joined && r.meta.View() == nil {
		r.meta.Bootstrap(r.firstMetaState(), raftgroup.Alone(r.dir.Node))
		if err := r.files.WriteMeta(ctx); err != nil {
			return fmt.Errorf("initialize the cluster state: %w", err)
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

	// Start the meta group last.
	g := r.groups[0]
	start := g.RaftConfig()
	if _, raft := g.Raft(); !raft {
		if state.Joined {
			return nil // members.Member.Join will create the meta group replica
		}
		start.Hard = raftgroup.HardState{Replica: raftgroup.FirstReplica}
	}
	return r.meta.Start(start)
}

// setUpPartition starts the Raft replica of a recovered partition, or removes the partition's files
// if this node no longer has a replica.
func (r *recovery) setUpPartition(g *datadir.GroupRecovery, status replicaStatus) error {
	p := r.partitions[g.Group()-1]
	// g.Gone is the ID of the last replica that was removed from this node, or 0 if there is none.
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

// quarantine handles a replica whose recovery failed with the error cause. If other nodes can
// replace the replica, quarantine sets it aside, so that the node can start without it, and returns
// nil. Otherwise it returns cause, with any further explanation.
func (r *recovery) quarantine(group int, cause error) error {
	g := r.groups[group]
	if r.remover == nil || !r.dir.HadPeers() || g.Corruption == nil {
		return cause
	}
	// The replica can be set aside only if its Raft hard state (term and vote) has survived,
	// because the node could otherwise vote twice.
	hard, onlySnapshotLost := g.Corruption.OnlySnapshotLost()
	if !onlySnapshotLost {
		// Records are missing from the log, and they may include votes in other groups.
		return cause
	}
	if obstacle := r.remover.Quarantine(g.Group(), hard, cause, r.loaded[group].Problems); obstacle != "" {
		return fmt.Errorf("%w; %s", cause, obstacle)
	}
	g.Reset()
	return nil
}

// firstMetaState returns the initial meta state for a new cluster whose only member is this node.
func (r *recovery) firstMetaState() *meta.State {
	self := meta.Member{NodeInfo: r.network.Describe(), JoinedMs: r.set.Now()}
	state := meta.Bootstrap(r.dir.Cluster, self, r.dir.Partitions, r.opts.Cluster.Replicas)
	state.UsersDoc = cmp.Or(r.imported.Users, r.opts.Cluster.FirstUsers)
	state.UsersRevision = 1
	state.Settings = r.firstSettings(r.imported.Settings)
	// If RecoverLastCopy found no meta state, the old version offset is lost with it, and only the
	// clock can raise the versions. An empty mark is always plausible.
	if !r.dir.Former.IsZero() {
		offset, _ := wire.VersionMark{}.NextOffset(r.opts.Clock())
		state.StartVersionsAt(uint64(offset))
	}
	return state
}
