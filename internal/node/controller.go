package node

import (
	"context"
	"strconv"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// The settings of the whole cluster.
const (
	settingReplicas     = "replicas"
	settingMoveRate     = "move-rate"
	settingMaxMoves     = "max-moves"
	settingReplaceAfter = "replace-after"
	settingPerNode      = "partitions-per-node"
	settingAutoSplit    = "auto-split"
	settingSplitBytes   = "split-bytes"
	settingSplitRate    = "split-rate"
	settingLeaders      = "leaders"
	settingEvents       = "keyspace-events"
)

// clusterSetting is one setting of the whole cluster, with its description and default value.
type clusterSetting struct {
	key, value, about string
	check             func(value string) error
}

// clusterSettings returns all settings that the meta group stores.
func clusterSettings() []clusterSetting {
	return []clusterSetting{
		{settingReplicas, "3", "replicas of each partition", checkInt(1, meta.MaxReplicas)},
		{settingMoveRate, "0", "bytes per second that each node may send to move replicas; 0: no limit",
			checkInt(0, 1<<40)},
		{settingMaxMoves, "4", "partitions that are moved at the same time", checkInt(1, 1024)},
		{settingReplaceAfter, "10m", "how long a node may be down before other nodes get new replicas", checkDuration},
		{settingAutoSplit, switchOff,
			"split partitions for balance, size and load; on in a cluster that began without --partitions",
			checkOneOf(switchOn, switchOff)},
		{settingSplitBytes, "1073741824", "auto-split divides a partition of this size; 0: never", checkInt(0, 1<<50)},
		{settingSplitRate, "100000",
			"auto-split divides a partition with so many requests per second; 0: never", checkInt(0, 1<<30)},
		{settingPerNode, "0",
			"split until each node has so many partitions, whatever the requests are", checkInt(0, 16)},
		{settingLeaders, placeAuto,
			"together: on the coordinator's node; spread; auto: together while many writes cross partitions",
			checkOneOf(placeAuto, placeTogether, placeSpread)},
		{settingEvents, "", "if not empty, it replaces the setting of this name on each node", config.CheckKeyspaceEvents},
		{settingArchive, "", "s3://BUCKET/PREFIX or a shared directory that gets all writes", checkArchivePlace},
		{settingArchiveKeep, "168h", "how far back a restore from the archive can go", checkDuration},
	}
}

// settingOf returns the value of a setting.
func settingOf(view *meta.State, key string) string {
	if key == settingReplicas {
		return strconv.Itoa(view.Replicas)
	}
	for _, s := range view.Settings {
		if s.Key == key {
			return s.Value
		}
	}
	for _, s := range clusterSettings() {
		if s.key == key {
			return s.value
		}
	}
	return ""
}

// KeyspaceEvents returns the cluster's setting keyspace-events; "": each node uses its own.
func (n *Node) KeyspaceEvents() string {
	if n.cluster == nil {
		return ""
	}
	if view := n.meta.view.Load(); view != nil {
		return view.Setting(settingEvents)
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
		view := c.meta.view.Load()
		v := meta.View{
			NowMs:        c.meta.now(),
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
		v.MaxMoves, _ = strconv.Atoi(settingOf(view, settingMaxMoves))
		v.Splits, v.Usage = splitRules(view), c.sharding.take(view)
		v.LeadersTogether = wantsLeadersTogether(view)
		if grace, err := time.ParseDuration(settingOf(view, settingReplaceAfter)); err == nil {
			v.GraceMs = grace.Milliseconds()
		}
		plan := meta.Plan(view, &v)
		if plan.WantsUsage && askedAt != view.Epoch { // otherwise it comes with the next period
			askedAt = view.Epoch
			c.sharding.notify()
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
	for i, p := range c.present() {
		if leader, _ := c.leaders.get(groupID(i)); leader.IsZero() && !p.isSolo() {
			v.Leaderless[i] = true
		}
	}
	return true
}

func (c *controller) fillAlive(v *meta.View, view *meta.State, inGracePeriod bool) {
	self := c.describe()
	for i := range view.Members {
		m := &view.Members[i]
		if self.Is(m) || c.peers.isAlive(m.ID, m.Boot) || inGracePeriod && m.Up() {
			v.Alive[m.ID] = true
			continue
		}
		v.SilentMs[m.ID] = c.peers.NowMs() - max(c.peers.LastHeard(m.ID), c.peers.began.UnixMilli())
	}
}

func (c *controller) executePlan(d meta.Decision) {
	for _, op := range d.Commands {
		ctx, cancel := context.WithTimeout(c.ctx, callTimeout)
		result, err := c.meta.propose(ctx, op)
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
