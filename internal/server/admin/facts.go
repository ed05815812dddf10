package admin

import (
	"time"

	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// Source provides the information: the running node. Its methods are called from many goroutines, also
// while the node is loading.
type Source interface {
	Facts() Facts
	State() State
}

// State says whether the node can serve clients.
type State struct {
	Ready    bool   `json:"ready"`
	Stopping bool   `json:"stopping"`
	Joining  bool   `json:"joining,omitempty"` // waiting to join a cluster
	Reason   string `json:"reason,omitempty"`  // why a node with all its data is not ready
	What     string `json:"what,omitempty"`    // what is being loaded: "snapshots", "log"
	Done     int64  `json:"done,omitempty"`    // part of Total that is done; What defines the unit
	Total    int64  `json:"total,omitempty"`
}

// Percent returns how much of What is loaded, or 0 if its size is unknown.
func (s State) Percent() float64 {
	if s.Ready || s.Reason != "" { // everything is loaded
		return 100
	}
	if s.Total <= 0 {
		return 0
	}
	return 100 * float64(min(s.Done, s.Total)) / float64(s.Total)
}

// Facts is everything that is known about a running server at one moment. Counters start with the process.
type Facts struct {
	State    State     `json:"state"`
	Node     Node      `json:"node"`
	Memory   Memory    `json:"memory"`
	Log      Log       `json:"log"`
	Snapshot Snapshot  `json:"snapshot"`
	Archive  *Archive  `json:"archive,omitempty"` // nil: the cluster has none
	History  *History  `json:"history,omitempty"` // nil: the node records none, or is not ready
	Server   Server    `json:"server"`
	Cluster  *Cluster  `json:"cluster,omitempty"` // nil: the node has no peer address
	Commands []Command `json:"commands"`          // only commands that were called
}

// Node describes the node and its data.
type Node struct {
	Version    string           `json:"version"`
	NodeID     string           `json:"node_id"`
	ClusterID  string           `json:"cluster_id"`
	Addr       string           `json:"addr"`
	StartedAt  time.Time        `json:"started_at"`
	Durability string           `json:"durability"` // always, everysec, never or in-memory
	Partitions int              `json:"partitions"`
	Keys       int64            `json:"keys"`
	Types      map[string]int64 `json:"types,omitempty"` // keys by type: string, hash, list, set, zset, stream
	Expiring   int64            `json:"expiring_keys"`
	Expired    uint64           `json:"expired_keys_total"`
	ClockJumps uint64           `json:"clock_jumps_total"`
	Evicted    uint64           `json:"evicted_keys_total"`
	Watched    int              `json:"watched"`
	WatchBytes int              `json:"watch_bytes"`
	// StandbyLag is in seconds; nil: the cluster is no standby.
	StandbyLag *float64 `json:"standby_lag_seconds,omitempty"`
}

// Archive describes the node's uploads to the archive.
type Archive struct {
	LagSeconds    float64 `json:"lag_seconds"`
	UploadedBytes uint64  `json:"uploaded_bytes_total"`
	Failures      uint64  `json:"failures_total"`
	Gaps          uint64  `json:"gaps_total"`
}

// Memory is the memory usage of the data.
type Memory struct {
	UsedBytes     int64  `json:"used_bytes"`
	LimitBytes    int64  `json:"limit_bytes"` // 0: no limit
	RefusedWrites uint64 `json:"refused_writes_total"`
}

// Log is the state of the log. All fields are zero if there is none.
type Log struct {
	Segments          int       `json:"segments"`
	DiskBytes         int64     `json:"disk_bytes"`
	LiveBytes         int64     `json:"live_bytes"`
	QueueBytes        int64     `json:"queue_bytes"`
	Records           uint64    `json:"records_total"`
	RecordBytes       uint64    `json:"record_bytes_total"`
	Commits           uint64    `json:"commits_total"`
	WrittenBytes      uint64    `json:"written_bytes_total"`
	RefusedBusy       uint64    `json:"refused_busy_total"`
	RefusedNoSpace    uint64    `json:"refused_no_space_total"`
	NoSpace           bool      `json:"no_space"`
	TruncatedSegments uint64    `json:"truncated_segments_total"`
	Fsync             Histogram `json:"fsync"`
}

// Snapshot is the state of the snapshotter.
type Snapshot struct {
	Running             bool      `json:"running"`
	Progress            float64   `json:"progress"` // of the present round, from 0 to 1
	LastOK              time.Time `json:"last_ok"`  // zero: none since the start
	LastDurationSeconds float64   `json:"last_duration_seconds"`
	LastBytes           int64     `json:"last_bytes"`
	LastError           string    `json:"last_error,omitempty"`
	Written             uint64    `json:"written_total"`
	Failed              uint64    `json:"failed_total"`
}

// History is the state of the history on this node, for undo and the change feed.
type History struct {
	DiskBytes     int64     `json:"disk_bytes"`
	LimitBytes    int64     `json:"limit_bytes"`
	BufferedBytes int64     `json:"buffered_bytes"`
	Since         time.Time `json:"since"` // zero: since the beginning
	WithoutBase   int       `json:"replicas_without_base"`
	Gaps          uint64    `json:"gaps_total"`
}

// Server holds statistics of the data port.
type Server = metrics.Server

// Command holds the statistics of a command, for both protocols together.
type Command struct {
	Name    string    `json:"name"`
	Errors  uint64    `json:"errors_total"`
	Latency Histogram `json:"latency"` // Count returns the number of calls
}

// Histogram counts durations. A duration is counted in the first bucket whose bound is not lower. Counts
// has one more element than Bounds, for durations above all bounds.
type Histogram struct {
	BoundsSeconds []float64 `json:"bounds_seconds"`
	Counts        []uint64  `json:"counts"`
	SumSeconds    float64   `json:"sum_seconds"`
}

// Count returns the number of durations.
func (h Histogram) Count() (n uint64) {
	for _, c := range h.Counts {
		n += c
	}
	return n
}

// Quantile returns an upper estimate of the q-quantile in seconds: the bound of its bucket, or the largest
// bound. It returns 0 for an empty histogram.
func (h Histogram) Quantile(q float64) float64 {
	rank, seen := uint64(q*float64(h.Count())), uint64(0)
	for i, c := range h.Counts {
		seen += c
		if seen > rank || seen == rank && c > 0 {
			return h.BoundsSeconds[min(i, len(h.BoundsSeconds)-1)]
		}
	}
	return 0
}

// CommandsOf converts the statistics of all commands that were called.
func CommandsOf(st *metrics.Stats) []Command {
	var all []Command
	bounds := metrics.LatencyBounds()
	for _, c := range st.Commands {
		all = append(all, Command{
			Name: c.Name, Errors: c.Errors,
			Latency: Histogram{BoundsSeconds: bounds, Counts: c.Buckets, SumSeconds: c.Seconds},
		})
	}
	return all
}
