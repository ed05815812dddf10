package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/reconfig"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Replacement of damaged replicas. If all snapshots of a partition are damaged and the log does not
// contain the same data, this node cannot restore the replica. Other nodes with a replica can:
//
//  1. At the start, the damaged replica goes into quarantine: the node does not load it and does
//     not change its files. For its group, the replica is a silent member.
//  2. This node reports the damage to its peers (broadcastDamaged). The group's leader removes the replica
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
	discarding bool     // used by the worker
}

// remover deletes replicas that this node must not or cannot run any more: damaged ones, and those
// that their groups have removed.
type remover struct {
	*cluster
	files    *snapshots.Store
	badFiles int // number of damaged files that must be moved to damaged/; used by Load
}

// quarantine records a group as damaged, if other nodes can replace its replica. Otherwise refusal
// is the reason; it is "" if this kind of damage can never be repaired.
func (r *remover) quarantine(
	g *recoveringGroup, why error, problems []snapshot.Problem,
) (damaged bool, refusal string) {
	if !r.dir.Clustered() || g.Damage == nil {
		return false, ""
	}
	hard, only := g.Damage.Lost()
	if !only {
		return false, "" // the log lacks records, perhaps also votes of other groups
	}
	if refusal := r.checkReplaceable(g.Group()); refusal != "" {
		return false, refusal
	}
	files, err := snapshot.Bad(r.fs, r.dir.SnapshotDir(), g.Group())
	if err != nil {
		return false, err.Error()
	}
	lost := &damagedReplica{hard: hard}
	for _, p := range problems {
		if p.Aside == "" {
			lost.unreadable = append(lost.unreadable, p.Path)
		}
	}
	files = append(files, lost.unreadable...)
	r.badFiles += len(files)
	if err := r.dir.MakeDamagedDir(r.badFiles); err != nil {
		return false, err.Error()
	}
	p := r.partitions[g.Group()-1]
	p.Open()
	g.Reset()
	r.lost.setDamaged(g.Group(), lost)
	r.logger.Error("a replica on this node is damaged and cannot be repaired: other nodes will replace it",
		"partition", p.Number, "replica", hard.Replica, "files", files, "err", why)
	return true, ""
}

// checkReplaceable returns "" if the other replicas of the group can replace this one, as far as this node
// knows. Otherwise it returns the reason.
func (r *remover) checkReplaceable(group uint32) string {
	view := r.meta.View()
	if view == nil || view.Group(uint64(group)) == nil {
		// the meta group's log here may end before the split that made the partition
		return "this node does not know where the group's other replicas are"
	}
	voters, others := 0, 0
	for _, other := range view.Group(uint64(group)).Actual {
		if other.Role == meta.Voter {
			voters++
			if other.Node != r.dir.Node {
				others++
			}
		}
	}
	if 2*others <= voters {
		return fmt.Sprintf("the other nodes cannot replace this replica: without it, "+
			"only %d of the group's %d voters are left, which is no majority", others, voters)
	}
	return ""
}

// A frame about damaged replicas contains for each of them: group u32, replica u64.
const damagedBytes = 12

// broadcastDamaged sends the list of this node's damaged replicas to all other members.
func (c *cluster) broadcastDamaged() {
	groups := c.lost.damagedGroups()
	view := c.meta.View()
	if len(groups) == 0 || view == nil || mutant.On(mutant.UntoldDamage) {
		return
	}
	frame := []byte{peers.FrameDamaged}
	for _, group := range groups {
		if damaged := c.lost.damagedIn(group); damaged != nil {
			frame = le.AppendUint32(frame, group)
			frame = le.AppendUint64(frame, damaged.hard.Replica)
		}
	}
	for i := range view.Members {
		if id := view.Members[i].ID; id != c.self {
			c.network.Send(id, frame)
		}
	}
}

// receiveDamaged processes a frame of broadcastDamaged.
func (c *cluster) receiveDamaged(from ring.NodeID, b []byte) {
	if len(b)%damagedBytes != 0 || len(b) > damagedBytes*len(c.partitions) {
		return
	}
	replicas := make(map[uint32]uint64, len(b)/damagedBytes)
	for ; len(b) > 0; b = b[damagedBytes:] {
		replicas[le.Uint32(b)] = le.Uint64(b[4:])
	}
	c.peers.SetDamaged(from, replicas)
	c.worker.maintainSoon.Store(true)
	c.loop.Wake()
}

// removeDamaged starts to discard a damaged replica after its group has removed it. On the worker.
func (w *worker) removeDamaged(group uint32, pl *meta.Placement) {
	c := w.n.cluster
	damaged := c.lost.damagedIn(group)
	if damaged == nil || damaged.discarding || !c.meta.Current() ||
		!reconfig.Unwanted(&raftgroup.Status{Group: group, Replica: damaged.hard.Replica}, pl, c.self) {
		return
	}
	damaged.discarding = true
	w.n.wg.Go(func() { w.n.remover.discard(w.n.partitions[group-1], damaged) })
}

// discard deletes a damaged replica after its group has removed it.
func (r *remover) discard(p *partition.Partition, damaged *damagedReplica) {
	for _, step := range []func(context.Context, *partition.Partition, *damagedReplica) error{
		r.markBad, r.recordGone, r.dropDamaged,
	} {
		for {
			err := step(r.ctx, p, damaged)
			if err == nil {
				break
			}
			if r.ctx.Err() != nil || errors.Is(err, nodeapi.ErrClosed) {
				return // continued after the next start
			}
			r.logger.Error("cannot remove a damaged replica; will try again", "partition", p.Number, "err", err)
			if !timeutil.Sleep(r.ctx, dropAgainAfter) {
				return
			}
		}
	}
	r.lost.setDamaged(partition.GroupID(p.Number), nil)
	r.lost.replaced.Add(1)
	r.logger.Warn("removed a damaged replica; its damaged files are in "+
		r.dir.DamagedDir()+"; other nodes send the data for a new replica",
		"partition", p.Number, "replica", damaged.hard.Replica)
	r.loop.Wake()
}

// markBad renames files that could not be read, so that no later start uses them, even if they become
// readable again.
func (r *remover) markBad(_ context.Context, _ *partition.Partition, damaged *damagedReplica) error {
	for len(damaged.unreadable) > 0 {
		if _, err := snapshot.SetAside(r.fs, damaged.unreadable[0]); err != nil {
			return err
		}
		damaged.unreadable = damaged.unreadable[1:]
	}
	return nil
}

// recordGone writes to the log that the replica is gone, and waits until that is durable.
func (r *remover) recordGone(ctx context.Context, p *partition.Partition, damaged *damagedReplica) (err error) {
	group, id := partition.GroupID(p.Number), damaged.hard.Replica
	ran := r.loop.DoAndWait(func() {
		if err = r.loop.Record(raftgroup.GoneRecord(group, id)); err != nil {
			return
		}
		r.lost.dropped.Add(1)
		r.lost.setGone(group, id)
	})
	if !ran || errors.Is(err, wal.ErrClosed) {
		return nodeapi.ErrClosed
	}
	if err != nil {
		return err
	}
	return r.log.Sync(ctx)
}

func (r *remover) dropDamaged(_ context.Context, p *partition.Partition, _ *damagedReplica) error {
	return r.files.Drop(p)
}

// dropAgainAfter is the pause before another attempt to delete a replica's data, after a disk error.
const dropAgainAfter = time.Second

// remove deletes the data of a removed replica after its removal is durable.
func (r *remover) remove(p *partition.Partition) {
	if err := r.log.Sync(r.ctx); err != nil {
		return // the next start completes this
	}
	for {
		err := r.files.Drop(p)
		if err == nil {
			break
		}
		// Until this succeeds, the partition cannot come back to this node.
		r.logger.Error("cannot drop a replica's data; it is tried again", "partition", p.Number, "err", err)
		if !timeutil.Sleep(r.ctx, dropAgainAfter) {
			return // the next start completes this
		}
	}
	p.SetMode(partition.ModeAbsent)
	r.loop.Wake()
}
