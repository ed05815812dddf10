package node

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/crosspartition"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// The statistics of transactions across partitions, and the setting leaders, which depends on them.

// Crossings counts the writes that cross partitions on this node. It is safe for concurrent use.
type Crossings struct {
	t                *Transactions
	across, attempts atomic.Uint64
	meter            crosspartition.Meter
}

// CountAttempt counts the requests of a batch, whatever its outcome.
func (c *Crossings) CountAttempt(requests int) { c.attempts.Add(uint64(requests)) }

// CountCommit counts the requests of a committed batch. Only one of them is described, because that takes
// time: describe gets its position in the batch.
func (c *Crossings) CountCommit(requests int, describe func(sample int) wire.CrossPartitionRequest) {
	// The multiplication scatters the samples, so that they do not follow a rhythm of the clients.
	total := c.across.Add(uint64(requests))
	sample := describe(int((total * 0x9e3779b97f4a7c15 >> 32) % uint64(requests)))
	sample.Writes = uint64(requests)
	c.meter.Note(sample)
}

// totals returns the counters since the start of the node.
func (c *Crossings) totals() wire.TransactionCounts {
	batches := c.t.Coordinator.Stats()
	counts := wire.TransactionCounts{
		Across: c.across.Load(), Attempts: c.attempts.Load(),
		Committed: batches.Committed, Aborted: batches.Aborted, Unknown: batches.Unknown, Recovered: batches.Recovered,
	}
	for _, p := range c.t.n.cluster.set.Present() {
		own := p.Counters()
		counts.Within += own.Writes
		counts.Locks += own.Batches
		counts.LockedMicros += own.LockedMicros
	}
	return counts
}

// local returns this node's part of the status. Followers do not report pending batches, because one that
// is cut off would do so for ever.
func (c *Crossings) local() *wire.TransactionStatus {
	s := &wire.TransactionStatus{Recent: c.meter.Recent(c.totals(), crosspartition.Minute), CrossPartition: c.meter.Top()}
	if view := c.t.n.meta.View(); view != nil {
		s.LeadersTogether = metagroup.LeadersTogether(view)
	}
	for _, p := range c.t.n.cluster.set.Present() {
		if b := p.Pending(); b.Locks != nil && p.Raft().Leads() {
			addPending(s, wire.PendingStatus{
				ID: b.ID.String(), AgeMs: time.Since(b.Since).Milliseconds(),
				Participants: b.Participants, Locked: []int{p.Number},
			})
		}
	}
	return s
}

// addPending adds a batch, or further partitions of a batch that s has.
func addPending(s *wire.TransactionStatus, b wire.PendingStatus) {
	if i := slices.IndexFunc(s.Pending, func(have wire.PendingStatus) bool { return have.ID == b.ID }); i >= 0 {
		have := &s.Pending[i]
		have.AgeMs = max(have.AgeMs, b.AgeMs)
		have.Locked = slices.Compact(slices.Sorted(slices.Values(slices.Concat(have.Locked, b.Locked))))
	} else {
		s.Pending = append(s.Pending, b)
	}
	slices.SortFunc(s.Pending, func(a, b wire.PendingStatus) int {
		return cmp.Or(cmp.Compare(b.AgeMs, a.AgeMs), cmp.Compare(a.ID, b.ID))
	})
}

// mergeTransactions combines the reports of all nodes.
func mergeTransactions(view *meta.State, reports map[ring.NodeID]nodeReport) *wire.TransactionStatus {
	s := &wire.TransactionStatus{LeadersTogether: metagroup.LeadersTogether(view)}
	for _, r := range reports {
		if r.Transactions == nil {
			continue
		}
		s.Recent.Add(r.Transactions.Recent)
		s.CrossPartition = append(s.CrossPartition, r.Transactions.CrossPartition...)
		for _, b := range r.Transactions.Pending {
			addPending(s, b)
		}
	}
	s.CrossPartition = crosspartition.Merge(s.CrossPartition)
	return s
}

// lastPeriod returns the counts of the last whole period and of the present one.
func (c *Crossings) lastPeriod() wire.TransactionCounts { return c.meter.Recent(c.totals(), 1) }

// run ends the periods of the meter. On the leader of the meta group, it also makes the decisions of the
// setting "leaders auto". They are stored in the meta group, so only their timers begin again with a new leader.
func (c *Crossings) run(stop <-chan struct{}) {
	cluster := c.t.n.cluster
	var policy crosspartition.Policy
	for range timeutil.Ticks(stop, crosspartition.Period) {
		c.meter.EndPeriod(c.totals())
		view := cluster.meta.View()
		if leader, _ := cluster.leaders.Get(0); leader != cluster.self || view == nil {
			policy = crosspartition.Policy{}
			continue
		}
		was, gather := view.Setting(metagroup.SettingLeadersTogether) != "", false
		if metagroup.Setting(view, metagroup.SettingLeaders) == metagroup.PlaceAuto {
			counts := c.ofCluster(view)
			gather = policy.Observe(was, counts.Across, counts.Within)
		} else {
			policy = crosspartition.Policy{}
		}
		if gather != was {
			c.storeDecision(gather)
		}
	}
}

// ofCluster returns the sum of lastPeriod of all nodes that answer.
func (c *Crossings) ofCluster(view *meta.State) wire.TransactionCounts {
	n := c.t.n
	sum := c.lastPeriod()
	for _, reply := range n.cluster.network.CallAll(n.cluster.ctx, peers.CallWrites, nil) {
		var counts wire.TransactionCounts
		if json.Unmarshal(reply, &counts) == nil {
			sum.Add(counts)
		}
	}
	return sum
}

// storeDecision tries once. After a failure, the next period has the same result.
func (c *Crossings) storeDecision(gather bool) {
	cluster := c.t.n.cluster
	op := &meta.SetSetting{Key: metagroup.SettingLeadersTogether}
	if gather {
		op.Value = "yes"
	}
	ctx, cancel := context.WithTimeout(cluster.ctx, peers.CallTimeout)
	defer cancel()
	if _, err := cluster.meta.Propose(ctx, op); err == nil {
		cluster.logger.Info("the setting leaders auto has a new result", "together", gather)
	}
}
