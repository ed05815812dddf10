package reporting

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
)

const (
	// electionsQuietTime is the pause that ends a series of elections. The check's Delay is several
	// times longer, so a few failovers raise nothing, however many partitions they affect.
	electionsQuietTime = 2 * time.Minute
	// busyPeriod is the time over which the load of the Raft worker is averaged.
	busyPeriod = time.Minute
	// maxBusyPercent is the highest load of the Raft worker that is not reported.
	maxBusyPercent = 80
)

// RaftProbe returns the probe that reports frequent elections and a saturated Raft worker. The
// function current returns the statistics of the node's Raft loop.
func RaftProbe(current func() stats.Raft) health.Probe {
	var elections health.Events
	var periodStart time.Time
	var busyAtStart float64 // WorkerBusySeconds at periodStart
	var busyPercent float64 // of the previous period
	return func(s *health.Sample) {
		raft := current()
		if n := elections.Recent(raft.LeaderTimeouts, s.Now, electionsQuietTime); n > 0 {
			s.Raise(health.ElectionsFrequent, "keeps losing contact with leaders, and has started %s",
				status.CountOf(n, "election")).Measured(float64(n), "elections")
		}
		if elapsed := s.Now.Sub(periodStart); elapsed >= busyPeriod {
			busyPercent = 100 * (raft.WorkerBusySeconds - busyAtStart) / elapsed.Seconds()
			periodStart = s.Now
			busyAtStart = raft.WorkerBusySeconds
		}
		if busyPercent > maxBusyPercent {
			s.Raise(health.RaftWorkerBusy, "has a Raft worker that is busy %.0f %% of the time", busyPercent).
				Measured(busyPercent, "percent")
		}
	}
}
