package node

import (
	"context"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// KeyspaceEvents returns the cluster's setting keyspace-events; "": each node uses its own.
func (n *Node) KeyspaceEvents() string {
	if n.cluster == nil {
		return ""
	}
	if view := n.meta.View(); view != nil {
		return view.Setting(metagroup.SettingEvents)
	}
	return ""
}

const (
	controlEvery = 250 * time.Millisecond
	controlDelay = 10 * time.Millisecond
	// newLeaderGrace is how long a new leader of the meta group waits before it marks silent nodes as
	// down.
	newLeaderGrace = 5 * time.Second
)

// controller executes the changes that meta.Plan proposes for the present state of the cluster. It
// runs on every node, but only the leader of the meta group acts.
type controller struct{ *cluster }

// run is the controller's goroutine. It ends when stop is closed.
func (c *controller) run(stop <-chan struct{}) {
	var since time.Time // start of this node's leadership
	var askedAt uint64  // the epoch in which the controller has last asked for the usage
	for {
		select {
		case <-stop:
			return
		case <-c.worker.clock.next(controlEvery):
		case <-c.wakeController:
			select { // wait a moment, so that several changes are handled together
			case <-time.After(c.pauseFor(controlDelay)):
			case <-stop:
				return
			}
		}
		view := c.meta.View()
		v := meta.View{
			NowMs:        c.now(),
			Alive:        map[ring.NodeID]bool{},
			SilentMs:     map[ring.NodeID]int64{},
			Leaderless:   map[int]bool{},
			MetaCaughtUp: map[uint64]bool{},
		}
		leads := false
		if !c.loop.DoAndWait(func() { leads = c.fillView(&v) }) {
			return
		}
		if !leads {
			since = time.Time{}
			continue
		}
		if since.IsZero() {
			since = time.Now()
		}
		c.fillAlive(&v, view, time.Since(since) < newLeaderGrace)
		v.MaxMoves, _ = strconv.Atoi(metagroup.Setting(view, metagroup.SettingMaxMoves))
		v.Splits, v.Usage = metagroup.SplitRules(view), c.splitMeter.Take(view)
		v.LeadersTogether = metagroup.LeadersTogether(view)
		if grace, err := time.ParseDuration(metagroup.Setting(view, metagroup.SettingReplaceAfter)); err == nil {
			v.GraceMs = grace.Milliseconds()
		}
		plan := meta.Plan(view, &v)
		if plan.WantsUsage && askedAt != view.Epoch { // otherwise it comes with the next period
			askedAt = view.Epoch
			c.splitMeter.Wake()
		}
		if op := c.raiseVersion(view); op != nil {
			plan.Commands = append(plan.Commands, op)
		}
		c.executePlan(plan)
	}
}

// fillView adds the state of the worker's groups, and reports whether this node leads the meta
// group. On the worker.
func (c *controller) fillView(v *meta.View) bool {
	st, ok := c.loop.Host().Status(0)
	if !ok || !st.Leads {
		return false
	}
	v.MetaCaughtUp[st.Replica] = true
	c.loop.Host().Progress(0, func(p raftgroup.Progress) { v.MetaCaughtUp[p.ID] = p.CaughtUp })
	for i, p := range c.set.Present() {
		if leader, _ := c.leaders.Get(partition.GroupID(i)); leader.IsZero() && !p.IsStandalone() {
			v.Leaderless[i] = true
		}
	}
	return true
}

func (c *controller) fillAlive(v *meta.View, view *meta.State, inGracePeriod bool) {
	self := c.network.Describe()
	for i := range view.Members {
		m := &view.Members[i]
		if self.Is(m) || c.peers.Alive(m.ID, m.Boot) || inGracePeriod && m.Up() {
			v.Alive[m.ID] = true
			continue
		}
		v.SilentMs[m.ID] = c.peers.NowMs() - max(c.peers.LastHeard(m.ID), c.startedMs)
	}
}

func (c *controller) executePlan(d meta.Decision) {
	for _, op := range d.Commands {
		ctx, cancel := context.WithTimeout(c.ctx, peers.CallTimeout)
		result, err := c.meta.Propose(ctx, op)
		cancel()
		if err != nil {
			return // leadership or the majority is lost
		}
		if split, ok := op.(*meta.Split); ok && result.Code == meta.OK {
			c.logger.Info("automatic split", "partition", split.Partition, "slot", split.At, "for", d.SplitReason)
		}
		c.logger.Debug("controller", "command", op.Type(), "result", result.Code, "text", result.Text)
	}
}
