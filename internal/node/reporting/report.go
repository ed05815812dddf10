package reporting

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/node/traffic"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A Report is one node's contribution to the cluster status. It is the response to
// peers.CallStatus.
type Report struct {
	Node       wire.NodeStatus        `json:"node"`
	Partitions []wire.PartitionStatus `json:"partitions"` // partitions that the node leads
	Sends      []snapshots.SendReport `json:"sends,omitempty"`
	// Starters maps the ID of each node that is starting up to the percentage of its data that it
	// has loaded. Only the meta group's leader reports it.
	Starters map[string]float64 `json:"starters,omitempty"`
	// SplitsAwaitingMemory lists partitions whose split is waiting for memory on the node.
	SplitsAwaitingMemory []int `json:"splits_awaiting_memory,omitempty"`

	Transactions *wire.TransactionStatus   `json:"transactions,omitempty"`
	Usage        *traffic.UsageReport      `json:"usage,omitempty"`
	Room         *meta.NodeRoom            `json:"room,omitempty"`
	ChangeLog    []changelog.Span          `json:"history,omitempty"`
	Stalls       []changelog.Stall         `json:"stalls,omitempty"`
	Holds        []changelog.RetentionHold `json:"holds,omitempty"`
	Archive      *wire.ArchiveStatus       `json:"archive,omitempty"`
}

// ClusterStatus requests a report from every reachable node and combines the reports. The node must
// be ready, and c.Cluster must not be nil.
func (c *Collector) ClusterStatus(ctx context.Context) *wire.ClusterStatus {
	k := c.Cluster
	o := observer{k.Meta.View(), k.Leaders, k.Peers}
	all := reports{k.Network.Self(): c.Report()}
	answers := k.Network.Survey(ctx, peers.CallStatus)
	for id, a := range answers {
		var r Report
		if a.Err == nil && a.InContact {
			a.Err = json.Unmarshal(a.Reply, &r)
			if a.Err == nil {
				all[id] = r
			}
			answers[id] = a
		}
	}
	s := o.merge(all, answers)
	s.ClusterID = c.Identity.ClusterID
	s.Mutes = c.Mutes.Mutes()
	if routers := c.Routers.Load(); routers != nil {
		s.Routers = (*routers)()
	}
	s.Standby = c.Partitions.Standby.Status(c.Partitions.Now())
	return s
}

// Report returns this node's report. It has the same preconditions as ClusterStatus.
func (c *Collector) Report() Report {
	k := c.Cluster
	recorder := c.ChangeLog.Recorder()
	r := Report{
		Node:  wire.NodeStatus{Admission: k.Network.Admission, ClockJumps: c.Sweeper.ClockJumps.Load()},
		Sends: k.Sender.Reports(), Transactions: k.Transactions.Report(),
		ChangeLog: recorder.Spans(), Stalls: recorder.Stalls(), Holds: recorder.Holds(), Archive: c.archive(),
	}
	// Usage is reported only if the cluster splits partitions automatically.
	if rules := metagroup.SplitRules(k.Meta.View()); rules.Auto || rules.PerNode > 0 {
		r.Usage = k.Splits.Report()
	}
	r.Room = k.Room.Report()
	if p := k.Splitter.AwaitingMemory(); p != nil {
		r.SplitsAwaitingMemory = []int{p.Number}
	}
	node := &r.Node
	if newest := k.Network.NewestVersion; newest > metagroup.AgreedVersion(k.Meta.View()) {
		node.NewerProtocol = int(newest)
	}
	if k.Settings != nil {
		node.Settings = k.Settings()
	}
	if k.UsersProblem != nil {
		node.UsersProblem = k.UsersProblem()
	}
	node.DictionaryProblem = k.DictionaryProblem
	node.Starting = c.Starting()
	node.Loading = k.Receiver.Loading()
	r.Starters = map[string]float64{}
	for id, s := range k.Starters() {
		if s.What != "" {
			r.Starters[id.String()] = s.Percent()
		}
	}
	if indexes := c.Indexes.Load(); indexes != nil {
		node.Indexes = (*indexes)()
	}
	node.Health = c.Monitor.Load().Report()
	node.RejectsWrites = WriteRejections(node.Health)
	node.PubSubFailing = slices.ContainsFunc(node.Health.Findings,
		func(f health.Finding) bool { return f.Code == health.PubSubFailing })
	node.Fitness = fitnessOf(k.Own.Verdict())
	node.OutOfMemory = k.Own.HasFlag(peers.OutOfMemory)
	node.DiskFails = k.Own.HasFlag(peers.DiskFull | peers.DiskStalled)
	unreachable, _ := k.Gossip.BrokenLinks()
	for _, id := range unreachable {
		node.Unreachable = append(node.Unreachable, id.String())
	}
	// Raft group n+1 replicates partition n, so the meta group (group 0) is reported as -1.
	for _, group := range k.Lost.CorruptGroups() {
		node.Corrupt = append(node.Corrupt, int(group)-1)
	}
	for _, group := range k.Dir.Halted() {
		node.Halted = append(node.Halted, int(group)-1)
	}
	node.RolledBack = k.Network.Starts.RolledBackNodes()
	all := c.Partitions.Present()
	sizes := make([]wire.PartitionStatus, len(all))
	// Read the sizes outside the Raft loop, because a long-running entry may be holding a lock
	// stripe.
	for i, p := range all {
		table := p.Table.Stats()
		// Exclude internal keys: parts of large values that are still being written, and search
		// index definitions.
		keys := table.Entries - table.Staging - len(p.WithDefinitions(database.All))
		sizes[i] = wire.PartitionStatus{Number: i, Keys: int64(keys), Bytes: table.Data}
	}
	k.Loop.Inspect(func() {
		for i, p := range all {
			k.addReplica(&r, p, sizes[i])
		}
	})
	return r
}

// addReplica adds this node's replica of p, if there is one, to the report. s holds the partition's
// size. addReplica must be called on the Raft loop.
func (k *Cluster) addReplica(r *Report, p *partition.Partition, s wire.PartitionStatus) {
	mode := p.Mode()
	if mode == partition.ModeAbsent {
		return
	}
	r.Node.Replicas++
	r.Node.Keys += s.Keys
	r.Node.Bytes += s.Bytes
	s.Leader = k.Leaders.Self().String()
	// Only a partition's leader reports its details. A partition that runs without Raft is reported
	// as having a single voter.
	if mode == partition.ModeRaft {
		st, ok := k.Loop.Host().Status(partition.GroupID(p.Number))
		r.Node.AppliedLag += st.Commit - min(st.Applied, st.Commit)
		addRecovering(&r.Node, p.Number, &st)
		if !ok || !st.Leads {
			return
		}
		progress := map[uint64]raftgroup.Progress{}
		k.Loop.Host().Progress(st.Group, func(p raftgroup.Progress) { progress[p.ID] = p })
		describeGroup(&s, &st, progress)
	} else {
		s.Commit = p.State().Index
		s.Replicas = []wire.ReplicaStatus{
			{Node: s.Leader, ID: raftgroup.FirstReplica, Role: wire.ReplicaVoter, Match: s.Commit},
		}
	}
	r.Node.Leads++
	r.Partitions = append(r.Partitions, s)
}

// addRecovering records whether a replica is still recovering from a power failure and, if it has
// no leader, which voters it is waiting for.
func addRecovering(node *wire.NodeStatus, number int, st *raftgroup.Status) {
	if !st.Recovering {
		return
	}
	node.Recovering = append(node.Recovering, number)
	if st.Leader != 0 {
		return
	}
	if node.WaitsFor == nil {
		node.WaitsFor = map[string][]int{}
	}
	for _, voter := range st.Awaited {
		id := voter.Node.String()
		node.WaitsFor[id] = append(node.WaitsFor[id], number)
	}
}

// describeGroup fills in s from the leader's view of a Raft group. progress holds the progress of
// the other replicas, keyed by replica ID.
func describeGroup(s *wire.PartitionStatus, st *raftgroup.Status, progress map[uint64]raftgroup.Progress) {
	s.Term = st.Term
	s.Commit = st.Commit
	s.Epoch = st.Conf.Index
	for _, r := range st.Conf.Replicas() {
		p := progress[r.ID]
		replica := wire.ReplicaStatus{Node: r.Node.String(), ID: r.ID, Role: wire.ReplicaVoter, Match: p.Match}
		if r.Role == raftgroup.Learner {
			replica.Role = wire.ReplicaLearner
		}
		switch {
		case r.ID == st.Replica:
			replica.Match = st.Last
		case p.Loading:
			replica.State = "loading"
			// A replica that has all entries counts as up to date, which this one is not until it
			// has finished loading.
			replica.Match = 0
		case p.Snapshot:
			replica.State = "snapshot"
		case p.CaughtUp:
			replica.State = "replicate"
		default:
			replica.State = "probe"
		}
		s.Replicas = append(s.Replicas, replica)
	}
}
