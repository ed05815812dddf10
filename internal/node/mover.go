package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/reconfig"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Moves of replicas. Package reconfig decides the next step for each group that this node leads, and this
// file executes it.

// minMaintainInterval is the minimum time between two calls of maintain, before pauseFor.
const minMaintainInterval = 5 * time.Millisecond

// pauseFor lengthens a pause between two passes over all partitions: with 1,000, to eleven times. Each
// pass takes longer then, and more changes share an entry of the meta group, which every node applies.
func (c *cluster) pauseFor(pause time.Duration) time.Duration {
	return pause * time.Duration(1+len(c.set.Present())/100)
}

// maintain runs the periodic work of all groups: moves, leader transfers, and the removal of
// unwanted replicas. On the worker.
func (w *worker) maintain() {
	now := time.Now()
	passed := now.Sub(w.lastMaintained)
	if passed < reconfig.Every && (!w.maintainSoon.Load() || passed < w.n.cluster.pauseFor(minMaintainInterval)) {
		return
	}
	w.maintainSoon.Store(false)
	w.lastMaintained = now
	view := w.n.meta.View()
	if view == nil || !w.n.Ready() {
		return
	}
	w.checkImpeded()
	others := w.peerView()
	var reports []meta.GroupReport
	moving := false
	for _, group := range w.groupsToMaintain(view, w.n.splitter.Copying()) {
		pl := view.Group(uint64(group))
		if pl.From != nil {
			w.n.splitter.Maintain(int(group)-1, pl, now)
		}
		if group > 0 && !w.onlyRaft && w.n.partitions[group-1].IsStandalone() {
			w.convertToRaft(w.n.partitions[group-1], pl)
			continue
		}
		st, here := w.loop.Host().Status(group)
		if here && pl.From != nil {
			w.n.sender.Offer(&st, now)
		}
		switch {
		case !here:
			if group > 0 {
				w.removeDamaged(group, pl)
			}
		case st.Leads:
			moving = moving || !pl.Converged()
			if r := w.advanceMove(&st, pl, others, now); r != nil {
				reports = append(reports, *r)
			}
		case group > 0 && w.n.cluster.meta.Current() && len(pl.Actual) > 0:
			// without Actual, the partition is new and not in the meta state yet
			w.removeReplica(&st, pl)
		}
	}
	if len(reports) > 0 {
		w.n.cluster.report(reports)
	}
	if moving {
		w.maintainSoon.Store(true) // poll, because no event reports that a replica has caught up
	}
}

// groupsToMaintain returns the groups with a replica on this node, which are few in a large cluster. It
// returns all groups while one without a replica can need work: a split, a conversion or a damaged replica.
func (w *worker) groupsToMaintain(view *meta.State, copying bool) (groups []uint32) {
	n := w.n
	if view != w.view {
		w.view = view
		w.splitting = slices.ContainsFunc(view.Placements, func(pl meta.Placement) bool { return pl.Splitting() })
	}
	w.onlyRaft = w.onlyRaft || !slices.ContainsFunc(n.partitions, (*partition.Partition).IsStandalone)
	last := uint32(min(len(view.Placements), len(n.partitions)))
	add := func(group uint32) {
		if group <= last { // the meta state here may not have a new partition yet
			groups = append(groups, group)
		}
	}
	if w.onlyRaft && !w.splitting && !copying && len(n.cluster.lost.damagedGroups()) == 0 {
		w.loop.Host().Groups(add)
		return groups
	}
	for group := range last + 1 {
		add(group)
	}
	return groups
}

// peerView returns the state of the other nodes for package reconfig.
func (w *worker) peerView() *reconfig.View {
	c := w.n.cluster
	return &reconfig.View{
		Progress: w.loop.Host().Progress, Declines: c.own.DeclinesLeadership(), PeerDeclines: c.peerDeclinesLeadership,
		Heard:     func(node ring.NodeID) bool { return !c.peers.Silent(node) },
		Damaged:   c.peers.IsDamaged,
		Empty:     w.isEmpty,
		Splitting: func(group uint32) bool { return group > 0 && c.meta.View().Splits(int(group)-1) },
	}
}

// isEmpty reports whether a group is a partition without keys.
func (w *worker) isEmpty(group uint32) bool {
	if group == 0 {
		return false
	}
	p := w.n.partitions[group-1]
	return !p.Stalled() && p.Table.Len() == 0 // counting would wait for a long entry
}

// peerDeclinesLeadership reports whether a peer should lead no group.
func (c *cluster) peerDeclinesLeadership(node ring.NodeID) bool {
	return c.peers.HasFlag(node, peers.Declining)
}

// advanceMove executes the next step for a group that this node leads. It returns the group's configuration if
// the meta state does not have it yet.
func (w *worker) advanceMove(
	st *raftgroup.Status, pl *meta.Placement, others *reconfig.View, now time.Time,
) *meta.GroupReport {
	a := w.n.cluster.mover.Drive(st, pl, others, now)
	if a.Lost != 0 {
		w.n.logger.Warn("a replica that is to be filled does not answer, though its node does: it gets a new id",
			"group", st.Group, "replica", a.Lost)
	}
	if a.Damaged != 0 {
		w.n.logger.Warn("a replica is damaged on its node: it is removed from its group, and a new one is made",
			"group", st.Group, "replica", a.Damaged)
	}
	if a.Change != nil {
		if err := w.loop.Host().Reconfigure(st.Group, *a.Change); err != nil {
			w.n.logger.Debug("configuration not changed", "group", st.Group, "err", err)
		}
	}
	if a.Transfer != 0 {
		w.transfer(st.Group, a.Transfer)
	}
	return a.Report
}

// transfer transfers a group's leadership to another replica.
func (w *worker) transfer(group uint32, to uint64) {
	if group > 0 {
		w.n.partitions[group-1].Raft().BeginTransfer(w.loop.NowMs() + raftgroup.ElectionTicks*raftgroup.TickMs)
	}
	w.loop.Host().Transfer(group, to)
}

// checkImpeded informs the peers when this node's entries stop reaching a majority, and when they
// reach it again.
func (w *worker) checkImpeded() {
	impeded := w.loop.Host().Impeded()
	if !w.n.cluster.gossip.SetFlag(peers.Impeded, impeded) {
		return
	}
	if impeded {
		w.n.logger.Error("entries from this node do not reach enough other nodes, " +
			"although heartbeats do: other nodes are to lead; does the network drop large packets (MTU)?")
	} else {
		w.n.logger.Info("this node may lead again")
	}
}

// handOverTimeout limits the time of HandOver.
const handOverTimeout = 5 * time.Second

// HandOver transfers the leadership of all groups to other nodes before this node stops, so that
// clients need not wait for elections. It returns when that is done, when all other nodes decline
// leadership (because all stop at the same time), or after handOverTimeout.
func (n *Node) HandOver(ctx context.Context) {
	if n.cluster == nil || !n.Ready() || !n.Clustered() {
		return
	}
	n.cluster.handOver(ctx)
}

func (c *cluster) handOver(ctx context.Context) {
	c.loop.Do(func() { c.gossip.SetFlag(peers.Stopping, true) })
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	for {
		left := 0
		if !c.loop.DoAndWait(func() {
			c.worker.lastMaintained = time.Time{}
			left = c.toHandOver()
		}) || left == 0 {
			return
		}
		if !timeutil.Sleep(ctx, 10*time.Millisecond) {
			c.logger.Warn("leadership was not handed over in time; other nodes will elect", "groups", left)
			return
		}
	}
}

// toHandOver returns the number of groups led here whose leadership another node can take. On the worker.
func (c *cluster) toHandOver() (count int) {
	c.loop.Host().Groups(func(group uint32) {
		st, ok := c.loop.Host().Status(group)
		if !ok || !st.Leads {
			return
		}
		able := map[uint64]bool{}
		c.loop.Host().Progress(group, func(p raftgroup.Progress) { able[p.ID] = p.CaughtUp && !p.Learner })
		if slices.ContainsFunc(st.Conf.Replicas(), func(r raftgroup.Replica) bool {
			return able[r.ID] && !c.peerDeclinesLeadership(r.Node)
		}) {
			count++
		}
	})
	return count
}

// report sends the configurations of groups to the meta group. It tries only once. If the report is
// lost, the next call of maintain repeats it.
func (c *cluster) report(groups []meta.GroupReport) {
	c.wg.Go(func() {
		ctx, cancel := context.WithTimeout(c.ctx, peers.CallTimeout)
		defer cancel()
		if _, err := c.meta.Propose(ctx, &meta.Report{Groups: groups}); err != nil {
			c.loop.Do(func() {
				for _, g := range groups {
					c.mover.NotReported(uint32(g.Group))
				}
			})
		}
	})
}

// convertToRaft changes a partition of a single node to a Raft group, before it gets more replicas. New
// writes wait until all earlier ones are safe in the log: a peer must not get an entry that this
// node can still lose.
func (w *worker) convertToRaft(p *partition.Partition, pl *meta.Placement) {
	n := w.n
	alone := len(pl.Target) == 1 && pl.Target[0].Node == n.cluster.self && pl.Target[0].ID == raftgroup.FirstReplica
	if alone && !n.Clustered() { // in a cluster, only Raft groups can take part in transactions
		return
	}
	n.SetClustered()
	if n.sideloaded.Unwritten() {
		return // recovery still needs this partition's log for another one; try again later
	}
	pos := p.BeginConversion()
	if n.FlushLog(pos) != nil {
		return // the process ends
	}
	if !n.Safe(pos) {
		w.lastMaintained = time.Time{}
		time.AfterFunc(time.Millisecond, w.loop.Wake)
		return
	}
	hard, err := p.EndConversion()
	if err == nil {
		err = n.groups.addRaft(p, raftgroup.RaftConfig{Hard: hard})
	}
	if errors.Is(err, wal.ErrNoSpace) {
		return // try again later
	}
	if err != nil && !errors.Is(err, wal.ErrClosed) {
		n.fatal("give a partition peers", err)
	}
}

// removeReplica removes a replica that its group has removed.
func (w *worker) removeReplica(st *raftgroup.Status, pl *meta.Placement) {
	n := w.n
	p := n.partitions[st.Group-1]
	if !reconfig.Unwanted(st, pl, n.cluster.self) || st.Applying || p.Splits.Splitting() || p.Splits.LogNeeded() {
		return
	}
	err := w.loop.Record(raftgroup.GoneRecord(st.Group, st.Replica))
	if errors.Is(err, wal.ErrNoSpace) {
		return // try again later
	}
	n.logger.Info("a replica is no longer needed here and is dropped", "partition", p.Number, "replica", st.Replica)
	n.cluster.lost.dropped.Add(1)
	p.Raft().Drop() // reads in progress must not return data that is about to be deleted
	w.loop.Host().Remove(st.Group)
	n.cluster.gossip.ReloadLeaders()
	n.cluster.lost.setGone(st.Group, st.Replica)
	if err != nil {
		n.logger.Error("cannot record that a replica is gone", "err", err)
		return
	}
	n.wg.Go(func() { n.remover.remove(p) })
}
