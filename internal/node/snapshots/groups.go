package snapshots

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// LostReplicas describes the corrupt and removed replicas that this node no longer runs.
type LostReplicas interface {
	// IsCorrupt reports whether a group's replica is quarantined, in which case its files must not
	// be modified.
	IsCorrupt(group uint32) bool
	// Records returns the log records that document the removal of replicas. It omits the groups
	// for which runs returns true, because those have a newer replica.
	Records(runs func(group uint32) bool) []wal.Record
}

// ClusterParts holds the additional dependencies of a Scheduler on a node that can have peers.
type ClusterParts struct {
	Loop    *raftgroup.Loop
	Network *peers.Network
	Lost    LostReplicas
}

// localGroups implements truncatedGroups for the replicas on this node. It gives the truncator,
// which writes snapshots and truncates the log, a uniform view of the Raft groups that share the
// log. Group 0 is the meta group, and partition n is group n+1.
type localGroups struct {
	store   *Store
	cluster *ClusterParts // nil if the node cannot have peers and so has no meta group
}

// list returns the groups that need snapshots, in ascending order. It omits corrupt and halted
// replicas, so that their snapshots and their part of the log are left untouched.
func (g *localGroups) list() (groups []uint32) {
	if g.cluster != nil {
		groups = append(groups, 0)
	}
	for _, p := range g.store.Partitions.Present() {
		if group := partition.GroupID(p.Number); g.cluster == nil || !g.cluster.Lost.IsCorrupt(group) {
			groups = append(groups, group)
		}
	}
	return slices.DeleteFunc(groups, g.store.Dir.IsHalted)
}

// idle reports whether a group's newest snapshot contains all of its data. It also returns the
// group's last applied index, and whether the group has other replicas that could supply a
// snapshot.
func (g *localGroups) idle(group uint32) (index uint64, hasPeers, idle bool) {
	if group == 0 {
		state, _ := g.store.Meta.SnapshotState()
		index = state.Index
	} else {
		p := g.store.Partitions.OfGroup(group)
		index = p.State().Index
		hasPeers = len(p.Replicas()) > 1
	}
	return index, hasPeers, index == g.store.Newest(group)
}

// writeSnapshot writes a snapshot of a group, unless its newest snapshot is up to date.
func (g *localGroups) writeSnapshot(ctx context.Context, group uint32) (bytes int64, err error) {
	if group == 0 {
		return 0, g.store.WriteMeta(ctx)
	}
	return g.store.Write(ctx, g.store.Partitions.OfGroup(group))
}

// recordStates appends and syncs fresh copies of the records that must survive truncation, namely
// the Raft hard states and the replica removals. It returns a position that precedes these copies.
// No record after that position may be deleted.
func (g *localGroups) recordStates(ctx context.Context) (pos uint64, err error) {
	if g.cluster == nil {
		return math.MaxUint64, nil // standalone partitions have no hard states
	}
	pos = g.store.log.AppendedPos()
	loop := g.cluster.Loop
	ran := loop.DoAndWait(func() {
		removals := g.cluster.Lost.Records(func(group uint32) bool {
			_, runs := loop.Host().Has(group)
			return runs
		})
		err = loop.Record(append(loop.Host().StateRecords(), removals...)...)
	})
	if !ran {
		return 0, nodeapi.ErrClosed
	}
	if err != nil {
		return 0, err
	}
	return pos, g.store.log.Sync(ctx)
}

// appendEmpty appends a no-op entry to an idle group and then writes a snapshot. This gives the
// group the additional snapshot that it needs before its log can be truncated (see
// truncator.unblock). It returns errCannotAppend if the group is the meta group and has no
// majority.
func (g *localGroups) appendEmpty(ctx context.Context, group uint32) (bytes int64, err error) {
	logger := g.store.Logger
	if group == 0 {
		// Proposing this node's current member entry again is a no-op.
		op := &meta.UpdateMember{Node: g.cluster.Network.Describe()}
		if _, err := g.store.Meta.TryPropose(ctx, op); err != nil {
			logger.Debug("cannot truncate the log any further for now", "err", err)
			return 0, fmt.Errorf("%w: %w", errCannotAppend, err)
		}
		return g.writeSnapshot(ctx, group)
	}
	p := g.store.Partitions.OfGroup(group)
	if len(p.Replicas()) > 1 || !p.Leads() {
		return 0, nil // a replica with peers has already released its log; see truncator.releaseIdle
	}
	// A clock entry only advances the log time, so it serves as the no-op.
	entry := command.AppendClock(command.Begin(nil))
	err = g.store.Partitions.Writer.SubmitAndWait(ctx, partition.Part{Partition: p, Entry: entry, Internal: true})
	if errors.Is(err, wal.ErrNoSpace) {
		logger.Warn("cannot truncate the log any further because the disk is full", "partition", p.Number)
	}
	if err != nil {
		return 0, err
	}
	return g.writeSnapshot(ctx, group)
}
