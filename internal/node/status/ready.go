package status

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

// readyPause is the time between two checks of AwaitReplicas, for each member that a check has to ask.
const readyPause = 50 * time.Millisecond

// definitionsTimeout is how long a node with current replicas gets to read the definitions of search indexes.
const definitionsTimeout = 5 * time.Second

// AwaitReplicas watches the status of the cluster until this node has the replicas and search indexes that it should
// have: see WhyNotReady and AwaitedIndex of status.View. Call it once, when the node has loaded its data.
//
// The check then ends permanently. Later moves must not take a working node out of a load balancer.
func (c *Collector) AwaitReplicas(ctx context.Context) {
	k := c.Cluster
	// A new node stays new if it restarts while it copies its replicas. If the file fails, it only
	// waits for more or less than usual.
	joined := k.Dir.Created && !k.Dir.Joined.IsZero()
	if joined {
		_ = k.Dir.Store(datadir.JoiningFile, true)
	} else {
		_ = k.Dir.Load(datadir.JoiningFile, &joined)
	}
	started := time.Now()
	var caughtUpAt time.Time
	for {
		if k.Meta.Current() {
			st := c.ClusterStatus(ctx)
			view := status.New(st)
			why := view.WhyNotReady(joined)
			if why != "" || caughtUpAt.IsZero() {
				caughtUpAt = time.Now()
			}
			index := view.AwaitedIndex(view.Node(st.Node), time.Since(caughtUpAt) < definitionsTimeout)
			if why == "" && index != "" {
				why = "this node is building the search index " + index
			}
			// Other nodes may only seem to be down, because they have not connected yet.
			justStarted := time.Since(started).Milliseconds() < peers.SilentMs
			tooEarly := justStarted && status.Judge(st).Verdict != status.Healthy
			if why == "" && !tooEarly && ctx.Err() == nil {
				break
			}
			if why != "" {
				k.lacks.Store(&why)
			}
		}
		if !timeutil.Sleep(ctx, readyPause*time.Duration(len(k.Meta.View().Members))) {
			return
		}
	}
	k.lacks.Store(new(""))
	if joined {
		_ = k.Dir.Store(datadir.JoiningFile, false)
	}
}

// Starting reports whether the node is loading its data, or AwaitReplicas has not ended.
func (c *Collector) Starting() bool {
	if !c.Partitions.Ready() {
		return true
	}
	if !c.Partitions.Clustered() {
		return false
	}
	why := c.Cluster.lacks.Load()
	return why == nil || *why != ""
}

// WhyNotServing returns why the requests of clients may fail at this node but not at others, or "".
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

// WhyNotReady returns why clients should not be sent to a node that has loaded its data, or "".
func (c *Collector) WhyNotReady() string {
	k := c.Cluster
	if why := c.WhyNotServing(); why != "" || k == nil || !c.Partitions.Clustered() {
		return why
	}
	for _, l := range k.Receiver.Loading() {
		// This also applies after the first check, because the node cannot stand in for another voter now.
		if slices.ContainsFunc(c.Partitions.Partitions()[l.Partition].Replicas(), func(r raftgroup.Replica) bool {
			return r.Node == k.Network.Self() && r.Role == raftgroup.Voter
		}) {
			return fmt.Sprintf("this node is loading a snapshot of partition %d: %.0f %%", l.Partition, l.Percent)
		}
	}
	if why := k.lacks.Load(); why != nil {
		return *why
	}
	if view := k.Meta.View(); len(view.Members) == 1 && view.Forming() == 0 {
		return ""
	}
	if !k.HearsMetaLeader() {
		return "this node needs a majority of the meta group to finish its start: are the other nodes running?"
	}
	return "this node is checking whether its replicas are current"
}

// Detached is members.Member.Detached, and also reports a disk that hangs. It returns "" while the node loads.
func (c *Collector) Detached() string {
	if !c.Partitions.Ready() || c.Log == nil {
		return ""
	}
	if blocked := c.Log.BlockedFor(); blocked > nodeapi.CutOffAfter {
		return fmt.Sprintf("this node's disk has not answered for %v", blocked.Round(time.Second))
	}
	if c.Cluster == nil {
		return ""
	}
	return c.Cluster.Detached()
}

// ProofAge returns how long ago the node was last known to work: it has reached a working leader, and its disk
// has answered. It returns 0 while the node loads, or if it cannot have peers.
func (c *Collector) ProofAge() time.Duration {
	if c.Cluster == nil || !c.Partitions.Ready() {
		return 0
	}
	age, _ := c.Cluster.Gossip.ProofAge()
	return max(age, c.Log.BlockedFor())
}
