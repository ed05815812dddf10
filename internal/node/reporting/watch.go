package reporting

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// watchInterval is how often a voter of the meta group evaluates the cluster's status.
const watchInterval = 5 * time.Second

// WatchCluster passes the findings about the whole cluster to monitor until ctx is canceled, so that
// the log and the metric say what the status says. Only the voters of the meta group do this. Their
// number is small, so the cost grows linearly with the cluster, and one of them outlives the loss
// of any node. The node must be ready, and c.Cluster must not be nil.
func (c *Collector) WatchCluster(ctx context.Context, monitor *health.Monitor) {
	var latest atomic.Pointer[status.Health] // nil while this node is not a voter
	monitor.Add(func(s *health.Sample) {
		h := latest.Load()
		if h == nil {
			s.Abstain()
			return
		}
		for _, f := range h.Findings {
			if f.Check().Scope == health.OnCluster {
				s.Add(f)
			}
		}
	})
	k := c.Cluster
	for timeutil.Sleep(ctx, watchInterval) {
		view := k.Meta.View()
		if view == nil || k.Removed() || !slices.Contains(view.Meta.Voters(), k.Network.Self()) {
			latest.Store(nil)
			continue
		}
		queryCtx, cancel := context.WithTimeout(ctx, peers.CallTimeout)
		latest.Store(new(status.Evaluate(c.ClusterStatus(queryCtx))))
		cancel()
	}
}

// EventProbe returns the probe that reports failed snapshots, gaps in the change log and jumps of
// the clock. The node must be ready.
func (c *Collector) EventProbe() health.Probe {
	var gaps, jumps health.Events
	return func(s *health.Sample) {
		if failure := c.Snapshots.Status().LastError; failure != "" {
			s.Raise(health.SnapshotsFailing, "cannot write snapshots: %s", failure)
		}
		if n := gaps.Recent(c.ChangeLog.Recorder().Gaps(), s.Now, health.EventWindow); n > 0 {
			s.Raise(health.ChangeLogGap, "has lost change log records %s", status.CountOf(n, "time")).
				Measured(float64(n), "gaps")
		}
		if n := jumps.Recent(c.Sweeper.ClockJumps.Load(), s.Now, health.EventWindow); n > 0 {
			s.Raise(health.ClockJumped, "has seen its clock jump %s", status.CountOf(n, "time")).
				Measured(float64(n), "jumps")
		}
	}
}
