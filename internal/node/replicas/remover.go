package replicas

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/reconfig"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file removes unwanted replicas and replaces corrupt ones.
//
// If all of a partition's snapshots are corrupt and the log does not contain the same data, this
// node cannot rebuild its replica. The other replicas can replace it as follows:
//
//  1. At startup, the corrupt replica is quarantined: the node neither loads it nor modifies its
//     files. To its group, it looks like an unresponsive member.
//  2. This node reports the corruption to its peers (BroadcastCorrupt). The group's leader removes
//     the replica from the group (see reconfig.View.Corrupt) and reports the change to the meta
//     group, which assigns a new ID for the replacement (see meta.Report).
//  3. When this node sees the removal, it discards the old replica (discard). It marks the corrupt
//     files and writes a RecordGone to the log. Once that record is durable, it moves the corrupt
//     files to the damaged/ directory and deletes the replica's other files.
//  4. The node is assigned a new, empty replica, which starts as a learner and receives a snapshot.
//
// If the node restarts during this process, it detects the same corruption again, because the
// corrupt files stay marked by their names until the removal is durable. A group that has lost too
// many replicas to change its configuration does not remove any of them, so an operator can recover
// all the data by restoring their files.

// corruptReplica describes a quarantined replica.
type corruptReplica struct {
	hard       raftgroup.HardState
	unreadable []string // unreadable snapshots that discard has yet to mark
	discarding bool     // accessed only by the Raft loop
}

// Remover deletes replicas that this node can no longer run, either because they are corrupt or
// because their group has removed them. Its exported fields must be set before use.
type Remover struct {
	Config
	FS vfs.FS

	// DropFiles deletes a partition's snapshots and clears its table.
	DropFiles func(*partition.Partition) error
	// SyncLog makes all records appended to the node's log durable.
	SyncLog func(context.Context) error

	badFiles int // number of corrupt files to be moved to damaged/; used by Quarantine
}

// Quarantine records a group's replica as corrupt and returns "", provided that other nodes can
// replace it. Otherwise it returns the reason why the node cannot start. hard is the replica's last
// hard state, and cause and problems describe the corruption. Recovery calls Quarantine before the
// Raft loop starts.
func (r *Remover) Quarantine(
	group uint32, hard raftgroup.HardState, cause error, problems []snapshot.Problem,
) (reason string) {
	if reason := r.checkReplaceable(group); reason != "" {
		return reason
	}
	files, err := snapshot.Bad(r.FS, r.Dir.SnapshotDir(), group)
	if err != nil {
		return err.Error()
	}
	corrupt := &corruptReplica{hard: hard}
	for _, p := range problems {
		// Aside is the new name of a file that was marked as corrupt. This file has not been
		// renamed.
		if p.Aside == "" {
			corrupt.unreadable = append(corrupt.unreadable, p.Path)
		}
	}
	files = append(files, corrupt.unreadable...)
	r.badFiles += len(files)
	if err := r.Dir.MakeDamagedDir(r.badFiles); err != nil {
		return err.Error()
	}
	p := r.Partitions.OfGroup(group)
	p.Open()
	r.Lost.setCorrupt(group, corrupt)
	r.Logger.Error("a replica on this node is corrupt and cannot be repaired; other nodes will replace it",
		"partition", p.Number, "replica", hard.Replica, "files", files, "err", cause)
	return ""
}

// checkReplaceable returns "" if, according to this node's meta state, the group's other replicas
// can replace the local one. Otherwise it returns the reason why they cannot.
func (r *Remover) checkReplaceable(group uint32) string {
	view := r.Meta.View()
	if view == nil || view.Group(uint64(group)) == nil {
		// This node's meta group log may end before the split that created the partition.
		return "this node cannot locate the group's other replicas"
	}
	voters := view.Group(uint64(group)).Voters()
	others := 0
	for _, node := range voters {
		if node != r.Dir.Node {
			others++
		}
	}
	// Removing the replica is a configuration change, which the other voters must be able to commit
	// alone.
	if 2*others <= len(voters) {
		return fmt.Sprintf("the other nodes cannot replace this replica: without it, the group has only %d "+
			"of %d voters and therefore no majority", others, len(voters))
	}
	return ""
}

// corruptEntryBytes is the size of one entry in a peers.FrameCorrupt frame. Each entry consists of
// a group (u32) and a replica ID (u64).
const corruptEntryBytes = 12

// BroadcastCorrupt sends the list of this node's corrupt replicas to all other members.
func (r *Remover) BroadcastCorrupt() {
	groups := r.Lost.CorruptGroups()
	view := r.Meta.View()
	if len(groups) == 0 || view == nil {
		return
	}
	frame := []byte{peers.FrameCorrupt}
	for _, group := range groups {
		if id := r.Lost.Corrupt(group).Replica; id != 0 {
			frame = le.AppendUint32(frame, group)
			frame = le.AppendUint64(frame, id)
		}
	}
	for i := range view.Members {
		if id := view.Members[i].ID; id != r.Dir.Node {
			r.Network.Send(id, frame)
		}
	}
}

// removeCorrupt starts discarding the group's corrupt replica, if it has one and the group has
// removed it. It must run on the Raft loop.
func (r *Remover) removeCorrupt(group uint32, pl *meta.Placement) {
	corrupt := r.Lost.corruptIn(group)
	if corrupt == nil || corrupt.discarding || !r.Meta.Current() ||
		!reconfig.Unwanted(&raftgroup.Status{Group: group, Replica: corrupt.hard.Replica}, pl, r.Dir.Node) {
		return
	}
	corrupt.discarding = true
	r.Go(func(ctx context.Context) { r.discard(ctx, r.Partitions.OfGroup(group), corrupt) })
}

// discard deletes a corrupt replica after its group has removed it.
func (r *Remover) discard(ctx context.Context, p *partition.Partition, corrupt *corruptReplica) {
	group := partition.GroupID(p.Number)
	done := r.retry(ctx, p, func() error { return r.markBad(corrupt) }) &&
		r.retry(ctx, p, func() error { return r.recordGone(ctx, group, corrupt.hard.Replica) }) &&
		r.retry(ctx, p, func() error { return r.DropFiles(p) })
	if !done {
		return
	}
	r.Lost.setCorrupt(group, nil)
	r.Lost.Replaced.Add(1)
	r.Logger.Warn("removed a corrupt replica and moved its corrupt files to "+
		r.Dir.DamagedDir()+"; other nodes will send the data for its replacement",
		"partition", p.Number, "replica", corrupt.hard.Replica)
	r.Loop.Wake()
}

// markBad renames the replica's unreadable files, so that they are not used after a restart even if
// they become readable again.
func (r *Remover) markBad(corrupt *corruptReplica) error {
	for len(corrupt.unreadable) > 0 {
		if _, err := snapshot.SetAside(r.FS, corrupt.unreadable[0]); err != nil {
			return err
		}
		corrupt.unreadable = corrupt.unreadable[1:]
	}
	return nil
}

// recordGone records the replica's removal in the log and waits until the record is durable.
func (r *Remover) recordGone(ctx context.Context, group uint32, id uint64) error {
	err := r.OnLoop(func() error {
		err := r.Loop.Record(raftgroup.GoneRecord(group, id))
		if err == nil {
			r.Lost.Dropped.Add(1)
			r.Lost.SetGone(group, id)
		}
		return err
	})
	if errors.Is(err, wal.ErrClosed) {
		return nodeapi.ErrClosed
	}
	if err != nil {
		return err
	}
	return r.SyncLog(ctx)
}

// RemoveUnwanted stops a replica if its group has removed it, and then deletes its files in the
// background. It reports whether it stopped the replica. It must run on the Raft loop.
func (r *Remover) RemoveUnwanted(st *raftgroup.Status, pl *meta.Placement) (removed bool) {
	p := r.Partitions.OfGroup(st.Group)
	// Even an unwanted replica must stay while it is applying entries, or while a split still
	// depends on its keys or its log.
	if !reconfig.Unwanted(st, pl, r.Dir.Node) || st.Applying || p.Splits.HasMovedKeys() || p.Splits.LogNeeded() {
		return false
	}
	// While any member is known to have been rolled back to an old data directory, keep all
	// replicas, because they may hold writes that their groups have lost.
	if len(r.Network.Starts.RolledBackNodes()) > 0 {
		return false
	}
	err := r.Loop.Record(raftgroup.GoneRecord(st.Group, st.Replica))
	if errors.Is(err, wal.ErrNoSpace) {
		return false // the next pass retries
	}
	r.Logger.Info("removing a replica that is no longer needed on this node",
		"partition", p.Number, "replica", st.Replica)
	r.Lost.Dropped.Add(1)
	p.Raft().Drop() // reads in progress must not return data that is about to be deleted
	r.Loop.Host().Remove(st.Group)
	r.Lost.SetGone(st.Group, st.Replica)
	if err != nil {
		r.Logger.Error("cannot record the removal of a replica", "err", err)
		return true
	}
	r.Go(func(ctx context.Context) {
		// The files may be deleted only once the removal is durable. If the node stops before they
		// are deleted, the next startup deletes them.
		if r.SyncLog(ctx) == nil && r.retry(ctx, p, func() error { return r.DropFiles(p) }) {
			p.SetMode(partition.ModeAbsent)
			r.Loop.Wake()
		}
	})
	return true
}

// retry calls one step of a removal every second until it succeeds, so that the removal survives
// temporary problems such as disk errors. Until the removal completes, the partition cannot be
// placed on this node again. retry returns false if the node is stopping, in which case the removal
// resumes at the next startup.
func (r *Remover) retry(ctx context.Context, p *partition.Partition, step func() error) bool {
	for {
		err := step()
		if err == nil || ctx.Err() != nil || errors.Is(err, nodeapi.ErrClosed) {
			return err == nil
		}
		r.Logger.Error("cannot remove a replica; will retry", "partition", p.Number, "err", err)
		if !timeutil.Sleep(ctx, time.Second) {
			return false
		}
	}
}
