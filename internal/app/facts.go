package app

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/base/config"
	"github.com/prakashpandey/vegadb/internal/base/version"
	"github.com/prakashpandey/vegadb/internal/node"
	"github.com/prakashpandey/vegadb/internal/server/admin"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// State returns for the admin API whether the node can serve data.
func (n *Node) State() admin.State {
	p := n.node.Progress()
	s := admin.State{
		Ready:    n.node.Ready(),
		Joining:  n.node.Joining(),
		Stopping: n.server.Draining(),
		What:     p.What,
		Done:     p.Done,
		Total:    p.Total,
	}
	if s.Ready {
		s.What = ""
		s.Done = 0
		s.Total = 0
		s.Reason = n.node.Detached()
		s.Ready = s.Reason == ""
	}
	return s
}

// Facts returns all statistics of the node. The admin API and the native operation STATS return them.
func (n *Node) Facts() admin.Facts {
	st, srv := n.node.Stats(), n.server.Stats()
	f := admin.Facts{
		State: n.State(),
		Node: admin.Node{
			Version:    version.Build(),
			NodeID:     st.NodeID,
			ClusterID:  st.ClusterID,
			Addr:       srv.Addr,
			StartedAt:  st.StartedAt,
			Durability: st.Durability,
			Partitions: st.Partitions,
			Keys:       st.Keys,
			Types:      st.Types,
			Expiring:   st.Expiring,
			Expired:    st.Expired,
			ClockJumps: st.ClockJumps,
			Evicted:    st.Evicted,
			Watched:    st.Watched,
			WatchBytes: st.WatchBytes,
			StandbyLag: st.StandbyLag,
		},
		Memory:  admin.Memory{UsedBytes: st.UsedBytes, LimitBytes: st.LimitBytes, RefusedWrites: st.Refused},
		Log:     logFacts(&st.Log),
		History: historyFacts(st.History),
		Snapshot: admin.Snapshot{
			Running:             st.Snapshot.Running,
			Progress:            st.Snapshot.Progress,
			LastOK:              st.Snapshot.LastOK,
			LastDurationSeconds: st.Snapshot.LastDuration.Seconds(),
			LastBytes:           st.Snapshot.LastBytes,
			LastError:           st.Snapshot.LastErr,
			Written:             st.Snapshot.Written,
			Failed:              st.Snapshot.Failed,
		},
		Archive:  n.archiveFacts(),
		Server:   srv.Server,
		Commands: admin.CommandsOf(&srv),
	}
	f.Server.CertificateExpiry = map[string]time.Time{}
	for port, c := range n.certificates() {
		f.Server.CertificateExpiry[port] = c.Expires()
	}
	if st.Cluster != nil {
		f.Cluster = clusterFacts(st.Cluster, f.Node.NodeID, f.Node.Partitions)
	}
	return f
}

func logFacts(l *wal.Stats) admin.Log {
	return admin.Log{
		Segments: l.Segments, DiskBytes: l.DiskBytes, LiveBytes: l.LiveBytes, QueueBytes: l.QueueBytes,
		Records: l.Records, RecordBytes: l.RecordBytes, Commits: l.Batches, WrittenBytes: l.WrittenBytes,
		RefusedBusy: l.Busy, RefusedNoSpace: l.NoSpaceRefused, NoSpace: l.NoSpace, TruncatedSegments: l.Truncated,
		Fsync: fsyncHistogram(&l.FsyncLatency),
	}
}

func fsyncHistogram(h *wal.Histogram) admin.Histogram {
	bounds := make([]float64, len(h.BoundsMicros))
	for i, micros := range h.BoundsMicros {
		bounds[i] = float64(micros) / 1e6
	}
	return admin.Histogram{BoundsSeconds: bounds, Counts: h.Counts, SumSeconds: float64(h.SumMicros) / 1e6}
}

// durability converts the setting fsync, which Validate has checked, to the policy of the log.
func durability(fsync string) wal.SyncPolicy {
	switch fsync {
	case config.FsyncEverySec:
		return wal.EverySec
	case config.FsyncNever:
		return wal.Never
	}
	return wal.Always
}

// maxRecordBytes returns the largest atomic write of the log: half a segment, and at least the largest
// value with its key and some overhead. If necessary, the log uses larger segments and a larger queue.
func maxRecordBytes(c *config.Server) int64 {
	return max(min(c.LogSegmentBytes/2-segmentOverhead, wal.FormatRecordBytes), c.MaxValueBytes+recordOverhead)
}

const (
	segmentOverhead = 1 << 20
	recordOverhead  = 1 << 20
)

func historyFacts(h *node.HistoryStats) *admin.History {
	if h == nil {
		return nil
	}
	return &admin.History{
		DiskBytes: h.DiskBytes, LimitBytes: h.LimitBytes, BufferedBytes: h.BufferedBytes,
		Since: h.Since, WithoutBase: h.WithoutBase, Gaps: h.Losses,
	}
}
