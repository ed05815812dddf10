package reporting

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// This file decides whether a node should receive client traffic. There are three nested checks,
// each of which returns a reason, or "" if it passes. Detached covers a node that is isolated or
// whose disk has stalled. WhyNotServing adds partition leaders that only this node cannot reach.
// WhyNotReady adds replicas that are still catching up.

// readyPollInterval, multiplied by the number of members, is the interval between checks in
// AwaitReplicas. The interval grows with the cluster because each check queries every member.
const readyPollInterval = 50 * time.Millisecond

// definitionsTimeout is how long a node whose replicas have caught up waits for the search index
// definitions to be read.
const definitionsTimeout = 5 * time.Second

// AwaitReplicas polls the cluster status until this node has all the replicas and search indexes
// that it should have (see the WhyNotReady and AwaitedIndex methods of reporting.View). It must be
// called once, after the node has loaded its data.
//
// Once the check has passed, it is never repeated, because later replica moves must not take a
// working node out of a load balancer.
func (c *Collector) AwaitReplicas(ctx context.Context) {
	k := c.Cluster
	// A marker file records that the node is new, so that it still counts as new if it restarts
	// while copying its replicas. Errors are ignored, because they only make the node wait for more
	// or fewer replicas than usual.
	isNew := k.Dir.Created && !k.Dir.Joined.IsZero()
	if isNew {
		_ = k.Dir.Store(datadir.JoiningFile, true)
	} else {
		_ = k.Dir.Load(datadir.JoiningFile, &isNew)
	}
	started := time.Now()
	var caughtUpAt time.Time
	for {
		if k.Meta.Current() {
			st := c.ClusterStatus(ctx)
			view := status.New(st)
			reason := view.WhyNotReady(isNew)
			// Restart the definitionsTimeout for as long as the replicas have not caught up.
			if reason != "" || caughtUpAt.IsZero() {
				caughtUpAt = time.Now()
			}
			index := view.AwaitedIndex(view.Node(st.Node), time.Since(caughtUpAt) < definitionsTimeout)
			if reason == "" && index != "" {
				reason = "this node is building the search index " + index
			}
			// Right after startup, other nodes may appear to be down only because they have not
			// connected yet.
			justStarted := time.Since(started).Milliseconds() < peers.SilentMs
			tooEarly := justStarted && status.Evaluate(st).Verdict != status.Healthy
			if reason == "" && !tooEarly && ctx.Err() == nil {
				break
			}
			if reason != "" {
				k.notReady.Store(&reason)
			}
		}
		if !timeutil.Sleep(ctx, readyPollInterval*time.Duration(len(k.Meta.View().Members))) {
			return
		}
	}
	k.notReady.Store(new(""))
	if isNew {
		_ = k.Dir.Store(datadir.JoiningFile, false)
	}
}

// Starting reports whether the node is still loading its data or waiting in AwaitReplicas.
func (c *Collector) Starting() bool {
	if !c.Partitions.Ready() {
		return true
	}
	if !c.Partitions.Clustered() {
		return false
	}
	why := c.Cluster.notReady.Load()
	return why == nil || *why != ""
}

// WhyNotServing explains why client requests may fail on this node although they would succeed on
// others. It returns "" if there is no such problem.
func (c *Collector) WhyNotServing() string {
	k := c.Cluster
	if why := c.Detached(); why != "" || k == nil || !c.Partitions.Clustered() {
		return why
	}
	if _, leader := k.Gossip.BrokenLinks(); !leader.IsZero() {
		return fmt.Sprintf("this node cannot reach node %s, which leads a partition and which other nodes can reach",
			k.Meta.NameOf(leader))
	}
	return ""
}

// WhyNotReady explains why clients should not be sent to this node, which must have loaded its
// data. It returns "" if the node is ready.
func (c *Collector) WhyNotReady() string {
	k := c.Cluster
	if why := c.WhyNotServing(); why != "" || k == nil || !c.Partitions.Clustered() {
		return why
	}
	for _, l := range k.Receiver.Loading() {
		// This applies even after AwaitReplicas has finished, because a voter that is loading a
		// snapshot cannot make up for the loss of another voter.
		if slices.ContainsFunc(c.Partitions.Partitions()[l.Partition].Replicas(), func(r raftgroup.Replica) bool {
			return r.Node == k.Network.Self() && r.Role == raftgroup.Voter
		}) {
			return fmt.Sprintf("this node is loading a snapshot of partition %d: %.0f %%", l.Partition, l.Percent)
		}
	}
	if why := k.notReady.Load(); why != nil {
		return *why
	}
	// AwaitReplicas has no result yet. A single-node cluster that is not waiting for more members
	// is ready anyway.
	if view := k.Meta.View(); len(view.Members) == 1 && view.Forming() == 0 {
		return ""
	}
	if !k.HearsMetaLeader() {
		return "this node needs a majority of the meta group to finish starting up; " + k.LikelyCause()
	}
	return "this node is checking whether its replicas are up to date"
}

// Detached is like members.Member.Detached, but also reports a stalled disk. It returns "" while
// the node is loading its data.
func (c *Collector) Detached() string {
	if !c.Partitions.Ready() || c.Log == nil {
		return ""
	}
	if blocked := c.Log.BlockedFor(); blocked > nodeapi.IsolatedAfter {
		return fmt.Sprintf("this node's disk has not responded for %v", blocked.Round(time.Second))
	}
	if c.Cluster == nil {
		return ""
	}
	return c.Cluster.Detached()
}

// SinceLastProbe returns how long ago the node was last known to be working, meaning that it
// reached a working leader and its disk responded. It returns 0 while the node is loading its data,
// or if the node cannot have peers.
func (c *Collector) SinceLastProbe() time.Duration {
	if c.Cluster == nil || !c.Partitions.Ready() {
		return 0
	}
	age, _ := c.Cluster.Gossip.SinceLastProbe()
	return max(age, c.Log.BlockedFor())
}
