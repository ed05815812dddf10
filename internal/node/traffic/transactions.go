package traffic

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/coordinator"
	"github.com/prakashpandey/vegadb/internal/cluster/crosspartition"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// A TransactionMeter counts the cross-partition writes on this node, that is, writes whose keys
// belong to several Raft groups. One node, the coordinator, commits such writes by two-phase commit
// in transaction batches, each of which contains one or more client requests.
//
// The counts appear in the statistics and the cluster status. They also drive the "leaders auto"
// setting (see Run). Placing all partition leaders on the coordinator's node makes cross-partition
// writes faster, whereas spreading them balances the load, so the setting keeps them together only
// while such writes are frequent.
type TransactionMeter struct {
	Config
	batches func() coordinator.Stats
	// across and attempts count the cross-partition requests that were committed and attempted.
	across, attempts atomic.Uint64
	meter            crosspartition.Meter
}

// NewTransactionMeter returns a TransactionMeter and registers it as the handler for
// peers.CallWrites. batches returns the counters of this node's transaction coordinator.
func NewTransactionMeter(c Config, batches func() coordinator.Stats) *TransactionMeter {
	m := &TransactionMeter{Config: c, batches: batches}
	c.Network.HandleCall(peers.CallWrites, peers.ReplyJSON(m.lastPeriod))
	return m
}

// CountAttempt counts the requests in a transaction batch, regardless of its outcome.
func (m *TransactionMeter) CountAttempt(requests int) { m.attempts.Add(uint64(requests)) }

// CountCommit counts the requests in a committed transaction batch. Describing a request is
// expensive, so CountCommit samples only one, by calling describe with its position in the batch.
func (m *TransactionMeter) CountCommit(requests int, describe func(sample int) wire.CrossPartitionRequest) {
	// The multiplicative hash scatters the samples, so that they do not line up with a periodic
	// pattern in the clients' requests.
	total := m.across.Add(uint64(requests))
	sample := describe(int((total * 0x9e3779b97f4a7c15 >> 32) % uint64(requests)))
	sample.Writes = uint64(requests)
	m.meter.Record(sample)
}

// totals returns the counters accumulated since the node started.
func (m *TransactionMeter) totals() stats.TransactionCounts {
	batches := m.batches()
	counts := stats.TransactionCounts{
		Across: m.across.Load(), Attempts: m.attempts.Load(),
		Committed: batches.Committed, Aborted: batches.Aborted, Unknown: batches.Unknown, Recovered: batches.Recovered,
	}
	for _, p := range m.Partitions.Present() {
		p.AddWriteStats(&counts)
	}
	return counts
}

// lastPeriod returns the combined counts for the last complete period and the current one.
func (m *TransactionMeter) lastPeriod() stats.TransactionCounts { return m.meter.Recent(m.totals(), 1) }

// Report returns this node's contribution to the cluster's transaction status: the counts for the
// last minute, the most frequent cross-partition requests, and the pending transactions, which hold
// locks while they wait for the decision to commit or abort. Only leaders report pending
// transactions, because an isolated follower would keep reporting them forever.
func (m *TransactionMeter) Report() *wire.TransactionStatus {
	s := &wire.TransactionStatus{
		Recent:         m.meter.Recent(m.totals(), crosspartition.Minute),
		CrossPartition: m.meter.Top(),
	}
	if view := m.Meta.View(); view != nil {
		s.LeadersTogether = metagroup.LeadersTogether(view)
	}
	for _, p := range m.Partitions.Present() {
		if b := p.Prepared(); b.Locks != nil && p.Raft().Leads() {
			addPending(s, wire.PendingStatus{
				ID: b.ID.String(), AgeMs: time.Since(b.Since).Milliseconds(),
				Participants: b.Participants, Locked: []int{p.Number},
			})
		}
	}
	return s
}

// Stats returns this node's transaction statistics.
func (m *TransactionMeter) Stats() stats.Transactions {
	report := m.Report()
	t := stats.Transactions{
		Totals:          m.totals(),
		LeadersTogether: report.LeadersTogether,
		Pending:         len(report.Pending),
		CrossPartition:  map[string]uint64{},
	}
	if len(report.Pending) > 0 {
		t.OldestSeconds = float64(report.Pending[0].AgeMs) / 1000
	}
	for _, kind := range report.CrossPartition {
		t.CrossPartition[kind.Request] += kind.Writes
	}
	return t
}

// addPending adds a pending transaction to s, or merges it with the existing entry for the same
// transaction. It keeps s.Pending sorted with the oldest first.
func addPending(s *wire.TransactionStatus, b wire.PendingStatus) {
	if i := slices.IndexFunc(s.Pending, func(existing wire.PendingStatus) bool { return existing.ID == b.ID }); i >= 0 {
		existing := &s.Pending[i]
		existing.AgeMs = max(existing.AgeMs, b.AgeMs)
		existing.Locked = slices.Compact(slices.Sorted(slices.Values(slices.Concat(existing.Locked, b.Locked))))
	} else {
		s.Pending = append(s.Pending, b)
	}
	slices.SortFunc(s.Pending, func(a, b wire.PendingStatus) int {
		return cmp.Or(cmp.Compare(b.AgeMs, a.AgeMs), cmp.Compare(a.ID, b.ID))
	})
}

// MergeTransactions combines the results of Report from several nodes, ignoring nil reports.
func MergeTransactions(view *meta.State, reports []*wire.TransactionStatus) *wire.TransactionStatus {
	s := &wire.TransactionStatus{LeadersTogether: metagroup.LeadersTogether(view)}
	for _, r := range reports {
		if r == nil {
			continue
		}
		s.Recent.Add(r.Recent)
		s.CrossPartition = append(s.CrossPartition, r.CrossPartition...)
		for _, b := range r.Pending {
			addPending(s, b)
		}
	}
	s.CrossPartition = crosspartition.Merge(s.CrossPartition)
	return s
}

// Run closes a counting period every crosspartition.Period until ctx is canceled. On the leader of
// the meta group, it also sums the counts of all nodes and decides whether "leaders auto" should
// keep the partition leaders together. They are brought together once at least 25% of writes have
// crossed partitions for a minute, and spread out again after ten minutes below 5%. The decision is
// stored in the meta group, so a change of leader resets only the policy's timers.
func (m *TransactionMeter) Run(ctx context.Context, logger *slog.Logger) {
	var policy crosspartition.Policy
	for range timeutil.Ticks(ctx.Done(), crosspartition.Period) {
		m.meter.EndPeriod(m.totals())
		view := m.Meta.View()
		// Only the leader of group 0, the meta group, decides. Other nodes reset their policy's
		// timers.
		if view == nil || !m.Leaders.IsSelf(0) {
			policy = crosspartition.Policy{}
			continue
		}
		wasTogether := view.Setting(metagroup.SettingLeadersTogether) != ""
		together := false
		if metagroup.Setting(view, metagroup.SettingLeaders) == metagroup.PlaceAuto {
			var sum stats.TransactionCounts
			for _, counts := range peers.QueryAll(ctx, m.Network, peers.CallWrites, m.lastPeriod()) {
				sum.Add(counts)
			}
			// Across and Within count the writes that spanned several partitions and those that
			// stayed in one.
			together = policy.Observe(wasTogether, sum.Across, sum.Within)
		} else {
			policy = crosspartition.Policy{}
		}
		if together != wasTogether && m.storeDecision(ctx, together) == nil {
			logger.Info("leaders auto has changed the placement of partition leaders", "together", together)
		}
	}
}

// storeDecision makes one attempt to store the decision in the meta group. If it fails, the next
// period reaches the same decision and tries again.
func (m *TransactionMeter) storeDecision(ctx context.Context, together bool) error {
	op := &meta.SetSetting{Key: metagroup.SettingLeadersTogether}
	if together {
		op.Value = "yes"
	}
	_, err := m.Meta.TryPropose(ctx, op)
	return err
}
