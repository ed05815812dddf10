//go:build integration || long

package node

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/status"
	"github.com/prakashpandey/vegadb/internal/node/reporting"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
	"github.com/prakashpandey/vegadb/internal/testkit/bubble"
	"github.com/prakashpandey/vegadb/internal/testkit/healthtest"
)

// findings returns a function that lists the findings in the status of node i.
func (c *testCluster) findings(i int) func() []health.Finding {
	return func() []health.Finding {
		time.Sleep(100 * time.Millisecond) // a status is too expensive to poll more often
		return status.Evaluate(c.nodes[i].status.ClusterStatus(c.t.Context())).Findings
	}
}

// monitor runs a probe as a server would, and returns a function that lists its findings.
func monitor(t *testing.T, probe health.Probe) func() []health.Finding {
	m := &health.Monitor{
		Kind: "node", Name: func() string { return "db" }, Mutes: new(health.MemoryMutes).Mutes,
		Logger: slog.New(slog.DiscardHandler),
	}
	m.Add(probe)
	ctx, cancel := context.WithCancel(t.Context())
	t.Cleanup(cancel)
	go m.Run(ctx)
	return func() []health.Finding { return m.Report().Findings }
}

// failWrites keeps node i from writing the files in the given directories.
func (c *testCluster) failWrites(i int, dirs ...string) {
	c.hooks[i].set(func(op vfs.Op) error {
		inDir := func(dir string) bool { return strings.Contains(op.Name, dir) }
		if op.Kind == vfs.OpWrite && slices.ContainsFunc(dirs, inDir) {
			return syscall.EIO
		}
		return nil
	})
}

func TestIncident_LostChangeLogRecords(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := &testCluster{t: t}
		c.add(wal.Always)
		c.stop(0)
		c.opts[0].History = time.Hour
		c.opts[0].HistoryDiskPercent = 50
		c.start(0)
		n := c.nodes[0]
		own := monitor(t, n.status.EventProbe())
		c.failWrites(0, "history", "snapshots")
		c.put("key", "lost")
		n.changeLog.Recorder().Inventory()
		n.changeLog.Recorder().FreeSpace(1 << 30)
		healthtest.Incident(t, health.ChangeLogGap, "", own, func() {
			healthtest.Incident(t, health.UndoUnusable, "", c.findings(0), func() {
				c.hooks[0].clear()
				snapshotNow(t, n)
			})
			time.Sleep(health.EventWindow)
		})
	})
}

// A corrupt replica stops voting, and its replacement cannot be stored.
func TestIncident_TooFewVoters(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c, _ := clusterWithData(t)
		c.administer(wire.AdminRequest{Op: wire.AdminSettings, Key: "min-replicas", Value: "3"})
		c.powerOff(2)
		corruptGroup(t, c.disks[2], 1)
		c.failWrites(2, "snapshots")
		c.start(2)
		healthtest.Incident(t, health.TooFewVoters, "", c.findings(0), c.hooks[2].clear)
	})
}

func TestIncident_UnfinishedTransaction(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startParticipants(t)
		c.mustParticipate(1, prepareSet(1, c.nthKey(1, 0), c.leader(1).Now(), 1, 2))
		healthtest.Incident(t, health.TransactionStuck, "partition 1", c.findings(0),
			func() { c.mustParticipate(1, commitMessage(1)) })
	})
}

// The coordinator's clock is an hour ahead, so a partition rejects all of its transactions.
func TestIncident_PartitionKeepsAskingForRetries(t *testing.T) {
	t.Parallel()
	bubble.Test(t, func(t *testing.T) {
		c := startParticipants(t)
		n := c.leader(1)
		own := monitor(t, n.status.WriteProbe(idleFrontEnd()))
		var repaired bool
		findings := func() []health.Finding {
			time.Sleep(100 * time.Millisecond)
			if !repaired {
				_ = participate(n, 1, prepareSet(1, c.nthKey(1, 0), n.Now()+time.Hour.Milliseconds(), 1, 2))
			}
			return own()
		}
		healthtest.Incident(t, health.WriteBacklog, "clock", findings, func() { repaired = true })
	})
}

func idleFrontEnd() reporting.FrontEnd {
	return reporting.FrontEnd{Paused: func() bool { return false }, BufferRejections: new(atomic.Uint64)}
}
