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

// Replacement of damaged replicas. If all snapshots of a partition are damaged and the log does not
// contain the same data, this node cannot restore the replica. Other nodes with a replica can:
//
//  1. At the start, the damaged replica goes into quarantine: the node does not load it and does
//     not change its files. For its group, the replica is a silent member.
//  2. This node reports the damage to its peers (BroadcastDamaged). The group's leader removes the replica
//     from the group and reports that (reconfig.View.Damaged). The meta group assigns a new id to the next
//     replica (meta.Report).
//  3. When this node sees the removal, it discards the old replica (discard). It marks the damaged
//     files and writes a RecordGone to the log. When that is durable, it moves the damaged files to damaged/
//     and deletes the replica's other files.
//  4. The node gets a new, empty replica. It starts as a learner and receives a snapshot.
//
// If the node restarts in between, it finds the same damage again: the damaged files keep names that mark
// them, until the removal is durable. If a group has lost too many replicas to change its configuration, it
// removes none of them. After an operator has restored their files, all data is back.

// damagedReplica is a damaged replica that was not loaded.
type damagedReplica struct {
	hard       raftgroup.HardState
	unreadable []string // snapshots that could not be read and are not marked yet; used by discard
	discarding bool     // used by the loop
}

// Remover deletes replicas that this node must not or cannot run any more: damaged ones, and those
// that their groups have removed. Set its exported fields before use.
type Remover struct {
	Config
	FS vfs.FS

	// DropFiles deletes the snapshots of a partition, and empties its table.
	DropFiles func(*partition.Partition) error
	// SyncLog makes everything durable that was appended to the node's log.
	SyncLog func(context.Context) error

	badFiles int // number of damaged files that must be moved to damaged/; used by Quarantine
}

// Quarantine records the replica of a group as damaged, if other nodes can replace it. Otherwise it returns the
// reason why the node cannot start. hard is the replica's last hard state, and why and problems describe the
// damage. Recovery calls Quarantine before the loop runs.
func (r *Remover) Quarantine(
	group uint32, hard raftgroup.HardState, why error, problems []snapshot.Problem,
) (refusal string) {
	if refusal := r.checkReplaceable(group); refusal != "" {
		return refusal
	}
	files, err := snapshot.Bad(r.FS, r.Dir.SnapshotDir(), group)
	if err != nil {
		return err.Error()
	}
	lost := &damagedReplica{hard: hard}
	for _, p := range problems {
		if p.Aside == "" {
			lost.unreadable = append(lost.unreadable, p.Path)
		}
	}
	files = append(files, lost.unreadable...)
	r.badFiles += len(files)
	if err := r.Dir.MakeDamagedDir(r.badFiles); err != nil {
		return err.Error()
	}
	p := r.Partitions.OfGroup(group)
	p.Open()
	r.Lost.setDamaged(group, lost)
	r.Logger.Error("a replica on this node is damaged and cannot be repaired: other nodes will replace it",
		"partition", p.Number, "replica", hard.Replica, "files", files, "err", why)
	return ""
}

// checkReplaceable returns "" if the other replicas of the group can replace this one, as far as this node
// knows. Otherwise it returns the reason.
func (r *Remover) checkReplaceable(group uint32) string {
	view := r.Meta.View()
	if view == nil || view.Group(uint64(group)) == nil {
		// the meta group's log here may end before the split that made the partition
		return "this node does not know where the group's other replicas are"
	}
	voters := view.Group(uint64(group)).Voters()
	others := 0
	for _, node := range voters {
		if node != r.Dir.Node {
			others++
		}
	}
	if 2*others <= len(voters) {
		return fmt.Sprintf("the other nodes cannot replace this replica: without it, "+
			"only %d of the group's %d voters are left, which is no majority", others, len(voters))
	}
	return ""
}

// A frame about damaged replicas contains for each of them: group u32, replica u64.
const damagedBytes = 12

// BroadcastDamaged sends the list of this node's damaged replicas to all other members.
func (r *Remover) BroadcastDamaged() {
	groups := r.Lost.DamagedGroups()
	view := r.Meta.View()
	if len(groups) == 0 || view == nil {
		return
	}
	frame := []byte{peers.FrameDamaged}
	for _, group := range groups {
		if id := r.Lost.Damaged(group).Replica; id != 0 {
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

// removeDamaged starts to discard a damaged replica after its group has removed it. On the loop.
func (r *Remover) removeDamaged(group uint32, pl *meta.Placement) {
	damaged := r.Lost.damagedIn(group)
	if damaged == nil || damaged.discarding || !r.Meta.Current() ||
		!reconfig.Unwanted(&raftgroup.Status{Group: group, Replica: damaged.hard.Replica}, pl, r.Dir.Node) {
		return
	}
	damaged.discarding = true
	r.Go(func(ctx context.Context) { r.discard(ctx, r.Partitions.OfGroup(group), damaged) })
}

// discard deletes a damaged replica after its group has removed it.
func (r *Remover) discard(ctx context.Context, p *partition.Partition, damaged *damagedReplica) {
	group := partition.GroupID(p.Number)
	done := r.retry(ctx, p, func() error { return r.markBad(damaged) }) &&
		r.retry(ctx, p, func() error { return r.recordGone(ctx, group, damaged.hard.Replica) }) &&
		r.retry(ctx, p, func() error { return r.DropFiles(p) })
	if !done {
		return
	}
	r.Lost.setDamaged(group, nil)
	r.Lost.Replaced.Add(1)
	r.Logger.Warn("removed a damaged replica; its damaged files are in "+
		r.Dir.DamagedDir()+"; other nodes send the data for a new replica",
		"partition", p.Number, "replica", damaged.hard.Replica)
	r.Loop.Wake()
}

// markBad renames files that could not be read, so that no later start uses them, even if they become
// readable again.
func (r *Remover) markBad(damaged *damagedReplica) error {
	for len(damaged.unreadable) > 0 {
		if _, err := snapshot.SetAside(r.FS, damaged.unreadable[0]); err != nil {
			return err
		}
		damaged.unreadable = damaged.unreadable[1:]
	}
	return nil
}

// recordGone writes to the log that the replica is gone, and waits until that is durable.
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

// RemoveUnwanted removes a replica that its group has removed, and reports whether it has stopped the replica.
// On the loop.
func (r *Remover) RemoveUnwanted(st *raftgroup.Status, pl *meta.Placement) (removed bool) {
	p := r.Partitions.OfGroup(st.Group)
	if !reconfig.Unwanted(st, pl, r.Dir.Node) || st.Applying || p.Splits.HasMovedKeys() || p.Splits.LogNeeded() {
		return false
	}
	if len(r.Network.Starts.SetBack()) > 0 {
		return false // the replica may have writes that its group has lost
	}
	err := r.Loop.Record(raftgroup.GoneRecord(st.Group, st.Replica))
	if errors.Is(err, wal.ErrNoSpace) {
		return false // try again later
	}
	r.Logger.Info("a replica is no longer needed here and is dropped", "partition", p.Number, "replica", st.Replica)
	r.Lost.Dropped.Add(1)
	p.Raft().Drop() // reads in progress must not return data that is about to be deleted
	r.Loop.Host().Remove(st.Group)
	r.Lost.SetGone(st.Group, st.Replica)
	if err != nil {
		r.Logger.Error("cannot record that a replica is gone", "err", err)
		return true
	}
	r.Go(func(ctx context.Context) {
		// The data may go only when the removal is durable. If the node stops before, its next start deletes them.
		if r.SyncLog(ctx) == nil && r.retry(ctx, p, func() error { return r.DropFiles(p) }) {
			p.SetMode(partition.ModeAbsent)
			r.Loop.Wake()
		}
	})
	return true
}

// retry repeats a step of a removal each second until it succeeds, for example after a disk error. Until then,
// the partition cannot come back to this node. It returns false if the node stops; its next start continues.
func (r *Remover) retry(ctx context.Context, p *partition.Partition, step func() error) bool {
	for {
		err := step()
		if err == nil || ctx.Err() != nil || errors.Is(err, nodeapi.ErrClosed) {
			return err == nil
		}
		r.Logger.Error("cannot remove a replica; will try again", "partition", p.Number, "err", err)
		if !timeutil.Sleep(ctx, time.Second) {
			return false
		}
	}
}
