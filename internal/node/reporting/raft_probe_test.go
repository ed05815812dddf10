package reporting

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/testkit/healthtest"
)

func TestRaftProbe_ReportsOnlyProblemsThatLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var timeouts, busyMs atomic.Uint64
		monitor := &health.Monitor{
			Kind: "node", Name: func() string { return "db1" }, Mutes: new(health.MemoryMutes).Mutes,
			Logger: slog.New(slog.DiscardHandler),
		}
		monitor.Add(RaftProbe(func() stats.Raft {
			return stats.Raft{LeaderTimeouts: timeouts.Load(), WorkerBusySeconds: float64(busyMs.Load()) / 1000}
		}))
		go monitor.Run(t.Context())
		findings := func() []health.Finding { return monitor.Report().Findings }
		run := func(minutes int, electionsPerMinute, busyPercent uint64) {
			for range minutes {
				timeouts.Add(electionsPerMinute)
				for range 60 {
					busyMs.Add(10 * busyPercent)
					time.Sleep(time.Second)
				}
			}
		}

		run(3, 256, 100)
		for range 15 {
			run(1, 0, 70)
			if got := findings(); len(got) > 0 {
				t.Fatalf("three bad minutes have raised %+v", got)
			}
		}
		run(11, 1, 0)
		healthtest.Incident(t, health.ElectionsFrequent, "11 elections", findings, func() { run(2, 0, 0) })
		run(13, 0, 90)
		healthtest.Incident(t, health.RaftWorkerBusy, "of the time", findings, func() { run(2, 0, 50) })
	})
}
