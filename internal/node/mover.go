package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/reconfig"
	"github.com/prakashpandey/vegadb/internal/cluster/replica"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Moves of replicas. Package reconfig decides the next step for each group that this node leads, and this
// file executes it.

// mindApart is the minimum time between two calls of mind.
const mindApart = 5 * time.Millisecond

// mind checks all groups: moves, leaders, and replicas that are no longer wanted. On the worker.
func (w *worker) mind() {
	now := time.Now()
	if passed := now.Sub(w.minded); passed < reconfig.Every && (passed < mindApart || !w.mindNow.Load()) {
		return
	}
	w.mindNow.Store(false)
	w.minded = now
	view := w.n.meta.view.Load()
	if view == nil || !w.n.ready.Load() {
		return
	}
	w.lookForImpediment()
	others := w.others()
	var reports []meta.GroupReport
	moving := false
	for group := range uint32(min(len(view.Placements), len(w.n.partitions)) + 1) {
		pl := view.Group(uint64(group))
		if pl.Splitting() {
			w.n.splitter.order(int(group)-1, pl.From)
		}
		if group > 0 {
			p := w.n.partitions[group-1]
			if p.mode.Load() <= modeConverting {
				w.convert(p, pl)
				continue
			}
		}
		st, here := w.host.Status(group)
		if here && pl.From != nil {
			w.n.sender.offer(&st, now)
		}
		switch {
		case !here:
			if group > 0 {
				w.leaveDamaged(group, pl)
			}
		case st.Leads:
			moving = moving || !pl.Settled()
			if r := w.drive(&st, pl, others, now); r != nil {
				reports = append(reports, *r)
			}
		case group > 0 && w.n.cluster.current.Load() && len(pl.Actual) > 0:
			// else the cluster has not heard of the new partition yet
			w.leave(&st, pl)
		}
	}
	if len(reports) > 0 {
		w.n.cluster.report(reports)
	}
	if moving {
		w.mindNow.Store(true) // a replica may have caught up at the next turn, which nothing else would tell
	}
}

// others returns what package reconfig needs to know about the other nodes.
func (w *worker) others() *reconfig.View {
	c := w.n.cluster
	return &reconfig.View{
		Progress: w.host.Progress, Rests: c.rests(), Resting: c.isResting,
		Heard:   func(node ring.NodeID) bool { return !c.peers.silent(node) },
		Damaged: c.peers.isDamaged,
	}
}

// isResting reports whether a peer wants to lead no groups.
func (c *cluster) isResting(node ring.NodeID) bool { return c.peers.is(node, leadersResting) }

// drive executes the next step for a group that this node leads. It returns the group's configuration if
// the meta state does not have it yet.
func (w *worker) drive(st *replica.Status, pl *meta.Placement, others *reconfig.View, now time.Time) *meta.GroupReport {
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
		if err := w.host.Reconfigure(st.Group, *a.Change); err != nil {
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
		w.n.partitions[group-1].view.Handed(w.nowMs() + electionTicks*tickMs)
	}
	w.host.Transfer(group, to)
}

// lookForImpediment tells the other nodes when this one should lead nothing for a while, and when that is over.
func (w *worker) lookForImpediment() {
	impeded := w.host.Impeded()
	if w.n.cluster.impeded.Swap(impeded) == impeded {
		return
	}
	if impeded {
		w.n.logger.Error("entries from this node do not reach enough other nodes, " +
			"although heartbeats do: other nodes are to lead; does the network drop large packets (MTU)?")
	} else {
		w.n.logger.Info("this node may lead again")
	}
	w.n.cluster.tellLeaders()
}

// handOverPatience limits the time of HandOver.
const handOverPatience = 5 * time.Second

// HandOver transfers the leadership of all groups to other nodes before this node stops. So clients do not
// have to wait for elections. It returns when that is done, when no other node wants to lead (because all
// stop at the same time), or after handOverPatience.
func (n *Node) HandOver(ctx context.Context) {
	if n.cluster == nil || !n.ready.Load() || !n.clustered.Load() {
		return
	}
	n.cluster.handOver(ctx)
}

func (c *cluster) handOver(ctx context.Context) {
	c.stopping.Store(true)
	c.worker.do(c.tellLeaders)
	ctx, cancel := context.WithTimeout(ctx, handOverPatience)
	defer cancel()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for {
		left := 0
		if !c.worker.ask(func() {
			c.worker.minded = time.Time{}
			left = c.toHandOver()
		}) || left == 0 {
			return
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			c.logger.Warn("leadership was not handed over in time; other nodes will elect", "groups", left)
			return
		}
	}
}

// toHandOver returns the number of groups led here that another node can and wants to lead. On the worker.
func (c *cluster) toHandOver() (count int) {
	c.worker.host.Groups(func(group uint32) {
		st, ok := c.worker.host.Status(group)
		if !ok || !st.Leads {
			return
		}
		able := map[uint64]bool{}
		c.worker.host.Progress(group, func(p replica.Progress) { able[p.ID] = p.CaughtUp && !p.Learner })
		if slices.ContainsFunc(st.Conf.Replicas(), func(r replica.Replica) bool {
			return able[r.ID] && !c.isResting(r.Node)
		}) {
			count++
		}
	})
	return count
}

// report sends the configurations of groups to the meta group. It tries only once. If the report is lost,
// the next call of mind repeats it.
func (c *cluster) report(groups []meta.GroupReport) {
	c.wg.Go(func() {
		ctx, cancel := context.WithTimeout(c.ctx, callPatience)
		defer cancel()
		if _, err := c.meta.propose(ctx, &meta.Report{Groups: groups}); err != nil {
			c.worker.do(func() {
				for _, g := range groups {
					c.mover.NotReported(uint32(g.Group))
				}
			})
		}
	})
}

// convert changes a partition of a single node to a Raft group, before it gets more replicas. New
// writes wait until all earlier ones are safe in the log: a peer must not get an entry that this
// node can still lose.
func (w *worker) convert(p *Partition, pl *meta.Placement) {
	n := w.n
	if len(pl.Target) == 1 && pl.Target[0].Node == n.cluster.self && pl.Target[0].ID == replica.FirstReplica {
		return
	}
	n.clustered.Store(true)
	if n.files.sideloaded.Unwritten() {
		return // recovery still needs this partition's log for another one; try again later
	}
	p.mu.Lock()
	p.mode.Store(modeConverting)
	pos := p.Latest()
	p.mu.Unlock()
	if n.Settle(pos) != nil {
		return // the process ends
	}
	if !n.Safe(pos) {
		w.minded = time.Time{}
		time.AfterFunc(time.Millisecond, w.poke)
		return
	}
	err := w.givePeers(p)
	if errors.Is(err, wal.ErrNoSpace) {
		return // try again later
	}
	if err != nil && !errors.Is(err, wal.ErrClosed) {
		n.fatal("give a partition peers", err)
	}
}

// givePeers starts the Raft group with an entry without effect. The same batch of the log contains the
// first hard state. So a later start that finds entries after it also finds the hard state, and does not
// treat them as committed.
//
// The entry also keeps the batch from being truncated until a snapshot includes it; such a snapshot has the
// same information. And a new replica with an empty log sees that it lacks something.
func (w *worker) givePeers(p *Partition) error {
	var rec wal.Record
	p.mu.Lock()
	p.group.Prepare(&rec, w.n.Now(), command.AppendClock(command.Begin(nil)))
	p.mu.Unlock()
	hard := replica.HardState{Replica: replica.FirstReplica, Term: rec.Term, Commit: rec.Index}
	if err := w.driver.Record(rec, replica.StateRecord(rec.Group, hard)); err != nil {
		return err
	}
	p.mu.Lock()
	p.group.Accept(rec.Payload)
	err := p.group.Apply(p.Table, rec.Index, rec.Term, rec.Payload, nil)
	p.view.Begun(rec.Index, p.group.Configuration(), p.group.LogTime())
	p.mode.Store(modeRaft) // at the same time as the entry, for snapshots
	p.mu.Unlock()
	if err != nil {
		return err
	}
	return w.n.groups.addRaft(p, hard, nil, false, false)
}

// leave removes a replica that its group has removed.
func (w *worker) leave(st *replica.Status, pl *meta.Placement) {
	n := w.n
	if !reconfig.Unwanted(st, pl, n.cluster.self) || st.Applying || n.partitions[st.Group-1].splitting.Load() > 0 {
		return
	}
	err := w.driver.Record(replica.GoneRecord(st.Group, st.Replica))
	if errors.Is(err, wal.ErrNoSpace) {
		return // try again later
	}
	p := n.partitions[st.Group-1]
	n.logger.Info("a replica is no longer needed here and is dropped", "partition", p.Number, "replica", st.Replica)
	n.cluster.lost.dropped.Add(1)
	p.view.Dropped() // reads in progress must not return data that is about to be deleted
	w.host.Remove(st.Group)
	n.cluster.lost.setGone(st.Group, st.Replica)
	if err != nil {
		n.logger.Error("cannot record that a replica is gone", "err", err)
		return
	}
	n.wg.Go(func() { n.remover.remove(p) })
}
