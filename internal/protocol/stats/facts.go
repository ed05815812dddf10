package stats

import (
	"math"
	"time"
)

// State reports whether the node is ready to serve clients and, during startup, how much of its
// data has been loaded.
type State struct {
	Ready    bool   `json:"ready" metric:"ready" help:"1 when data can be served."`
	Stopping bool   `json:"stopping"`
	Joining  bool   `json:"joining,omitempty"` // waiting to join a cluster
	Reason   string `json:"reason,omitempty"`  // why the node is not ready although its data is loaded
	What     string `json:"what,omitempty"`    // what is being loaded: "snapshots" or "log"
	Done     int64  `json:"done,omitempty"`    // progress toward Total, in a unit that depends on What
	Total    int64  `json:"total,omitempty"`
}

// Percent returns the progress of the current loading phase as a percentage, or 0 if the total size
// is unknown.
func (s State) Percent() float64 {
	if s.Ready || s.Reason != "" { // loading has finished
		return 100
	}
	if s.Total <= 0 {
		return 0
	}
	return 100 * float64(min(s.Done, s.Total)) / float64(s.Total)
}

// Facts holds all statistics of a running server at one point in time. Counters start from zero
// when the process starts.
type Facts struct {
	State     State         `json:"state"`
	Node      Node          `json:"node"`
	Memory    Memory        `json:"memory"`
	Log       Log           `json:"log"`
	Snapshot  Snapshot      `json:"snapshot"`
	Archive   *Archive      `json:"archive,omitempty"` // nil if the cluster has no archive
	ChangeLog *ChangeLog    `json:"history,omitempty"` // nil if disabled or if the node is not ready
	Server    Server        `json:"server"`
	Cluster   *Cluster      `json:"cluster,omitempty"` // nil if the node has no peer address
	Commands  []Command     `json:"commands"`          // only commands that have been called
	Indexes   []SearchIndex `json:"indexes,omitempty"`

	RefusesWrites map[string]string `json:"refuses_writes,omitempty"` // see wire.NodeStatus.RejectsWrites
}

// Node describes the node and its data.
type Node struct {
	Version string `json:"version"`
	// Name is the configured node name, or the host name by default. It is not necessarily unique
	// in the cluster.
	Name             string           `json:"name"`
	NodeID           string           `json:"node_id"`
	ClusterID        string           `json:"cluster_id"`
	Addr             string           `json:"addr"`
	StartedAt        time.Time        `json:"started_at"`
	Durability       string           `json:"durability"` // always, everysec, never or in-memory
	Led              int              `json:"-"`          // number of partitions that it leads
	Replicated       int              `json:"-"`          // number of partitions with a replica here
	Partitions       int              `json:"partitions" metric:"partitions" help:"Partitions of the node."`
	Keys             int64            `json:"keys" metric:"keys" help:"Keys, including expired ones that are not deleted yet."`
	Types            map[string]int64 `json:"types,omitempty" metric:"keys_by_type type" help:"Keys by type, including expired ones that are not deleted yet."`
	Expiring         int64            `json:"expiring_keys" metric:"expiring_keys" help:"Keys with an expiry."`
	Expired          uint64           `json:"expired_keys_total" metric:"expired_keys_total" help:"Expired keys deleted."`
	ClockJumps       uint64           `json:"clock_jumps_total" metric:"clock_jumps_total" help:"Times that the system clock was set by more than 10 s, or the machine was suspended. Keys expire by the new time."`
	Evicted          uint64           `json:"evicted_keys_total" metric:"evicted_keys_total" help:"Keys deleted because of the memory limit, by the setting eviction."`
	Watched          int              `json:"watched" metric:"watched_keys" help:"Keys and prefixes whose changes are remembered because clients watch them, in each partition."`
	WatchBytes       int              `json:"watch_bytes" metric:"watch_bytes" help:"Memory of the changes kept for watches, at most 8 MiB for each partition."`
	Unusable         map[string]int64 `json:"safety_net_unusable,omitempty" metric:"safety_net_unusable net" help:"1 while this node cannot do its part of a safety net that is switched on: undo, archive or standby. vega-client cluster status says why."`
	UsersFileRefused bool             `json:"users_file_refused" metric:"users_file_refused" help:"1 while this node has not applied its edited users file or requirepass. vega-client cluster status says why."`
	DictionaryUnread bool             `json:"dictionary_unreadable" metric:"compression_dictionary_unreadable" help:"1 if this node could not read its compression-dictionary at startup, and uses a fallback. Its log says why."`
	StandbyLag       *float64         `json:"standby_lag_seconds,omitempty" metric:"standby_lag_seconds" help:"Only on a standby: it has all writes that its source has acknowledged this long ago. Until a follower reports, the time since the node's start."`
}

// Archive describes the node's uploads to the archive.
type Archive struct {
	LagSeconds    float64 `json:"lag_seconds" metric:"archive_lag_seconds" help:"Age of the oldest write that the archive may lack, in the partitions that this node leads. Usually about 1. Only with the setting archive."`
	UploadedBytes uint64  `json:"uploaded_bytes_total" metric:"archive_uploaded_bytes_total" help:"Bytes of records and snapshots stored in the archive."`
	Failures      uint64  `json:"failures_total" metric:"archive_failures_total" help:"Attempts to upload to the archive, or to delete from it, that failed."`
	Gaps          uint64  `json:"gaps_total" metric:"archive_gaps_total" help:"Times that this node lacked the next records for the archive, or found that it had lost objects."`
}

// Memory describes how much memory the node's data uses.
type Memory struct {
	UsedBytes      int64  `json:"used_bytes" metric:"memory_used_bytes" help:"Memory used by data."`
	LimitBytes     int64  `json:"limit_bytes" metric:"memory_limit_bytes" help:"Maximum memory for data: memory-limit, or less if the memory budget has no room for it; 0: no limit."`
	RefusedWrites  uint64 `json:"refused_writes_total" metric:"memory_refused_writes_total" help:"Writes refused because of the memory limit."`
	PlainBytes     int64  `json:"plain_bytes" metric:"memory_plain_bytes" help:"Memory that the data would use without compression."`
	Decompressions int64  `json:"decompressions_total" metric:"memory_decompressions_total" help:"Values and elements decompressed."`

	// The remaining fields are the node's inputs for computing Resident. See store.Memory for their
	// meaning.
	AllocatedBytes int64 `json:"-"`
	TableBytes     int64 `json:"-"`
	IndexBytes     int64 `json:"-"`
}

// Resident breaks down the process's physical memory by use. All values are in bytes.
type Resident struct {
	Data int64 `json:"data" metric:"memory_resident_bytes part=data" help:"Physical memory of the process, by what it is used for."`
	// Retained is memory that is held for views and splits, or that has not been freed yet.
	Retained int64 `json:"retained" metric:"memory_resident_bytes part=retained"`
	// Free is unused space within the tables.
	Free    int64 `json:"free" metric:"memory_resident_bytes part=free"`
	Indexes int64 `json:"indexes" metric:"memory_resident_bytes part=indexes"`
	Buffers int64 `json:"buffers" metric:"memory_resident_bytes part=buffers"`
	// Runtime is the remainder of the memory that the Go runtime manages.
	Runtime int64 `json:"runtime" metric:"memory_resident_bytes part=runtime"`
	Code    int64 `json:"code" metric:"memory_resident_bytes part=code"`
}

// Log holds statistics for the write-ahead log. All fields are zero if the node runs without a log.
type Log struct {
	Segments          int       `json:"segments" metric:"log_segments" help:"Files of the log."`
	DiskBytes         int64     `json:"disk_bytes" metric:"log_disk_bytes" help:"Disk space of the log's files."`
	LiveBytes         int64     `json:"live_bytes" metric:"log_live_bytes" help:"Part of the log that is in use."`
	QueueBytes        int64     `json:"queue_bytes" metric:"log_queue_bytes" help:"Bytes appended and not yet written."`
	Records           uint64    `json:"records_total" metric:"log_records_total" help:"Records appended."`
	RecordBytes       uint64    `json:"record_bytes_total" metric:"log_record_bytes_total" help:"Bytes of the records appended."`
	Commits           uint64    `json:"commits_total" metric:"log_commits_total" help:"Batches committed."`
	WrittenBytes      uint64    `json:"written_bytes_total" metric:"log_written_bytes_total" help:"Bytes written to the log's files."`
	RefusedBusy       uint64    `json:"refused_busy_total" metric:"log_refused_writes_total reason=busy" help:"Writes that the log refused, by reason."`
	RefusedNoSpace    uint64    `json:"refused_no_space_total" metric:"log_refused_writes_total reason=no_space"`
	NoSpace           bool      `json:"no_space" metric:"log_no_space" help:"1 while the disk is full and writes are refused."`
	TruncatedSegments uint64    `json:"truncated_segments_total" metric:"log_truncated_segments_total" help:"Files of the log removed because snapshots cover them."`
	Fsyncs            uint64    `json:"-"`
	Fsync             Histogram `json:"fsync" metric:"log_fsync_duration_seconds" help:"Time of each fsync of the log, with the write before it."`
}

// Snapshot holds statistics about snapshot rounds, in which the node writes snapshots of its
// partitions to disk.
type Snapshot struct {
	Running             bool      `json:"running" metric:"snapshot_running" help:"1 while snapshots are being taken."`
	Progress            float64   `json:"progress" metric:"snapshot_progress_ratio" help:"Progress of the running round of snapshots, 0 to 1."`
	LastOK              time.Time `json:"last_ok" metric:"snapshot_last_success_timestamp_seconds" help:"Time of the last successful round of snapshots; 0: none since the start."`
	LastDurationSeconds float64   `json:"last_duration_seconds" metric:"snapshot_last_duration_seconds" help:"Duration of the last round of snapshots."`
	LastBytes           int64     `json:"last_bytes" metric:"snapshot_last_size_bytes" help:"Size of the last round of snapshots."`
	Erasing             bool      `json:"erasing,omitempty"`      // BGREWRITEAOF is running or scheduled
	EraseFailed         bool      `json:"erase_failed,omitempty"` // the last BGREWRITEAOF was incomplete
	LastError           string    `json:"last_error,omitempty"`
	Written             uint64    `json:"written_total" metric:"snapshots_total result=ok" help:"Rounds of snapshots that ended, by result."`
	Failed              uint64    `json:"failed_total" metric:"snapshots_total result=failed"`
}

// ChangeLog holds statistics for this node's change log, which records past writes for undo and the
// change feed.
type ChangeLog struct {
	DiskBytes           int64     `json:"disk_bytes" metric:"history_disk_bytes" help:"Disk space of the change log's records and old snapshots."`
	LimitBytes          int64     `json:"limit_bytes" metric:"history_limit_bytes" help:"Disk space that history-disk-percent allows now. The last minute and a running undo may have more."`
	BufferedBytes       int64     `json:"buffered_bytes" metric:"history_buffered_bytes" help:"Records of the change log that wait for the disk."`
	Since               time.Time `json:"since" metric:"history_since_timestamp_seconds" help:"Time back to which this node can restore its replicas that have a base snapshot; 0: the beginning."`
	WithoutBaseSnapshot int       `json:"replicas_without_base" metric:"history_replicas_without_base" help:"Replicas on this node without a snapshot since their change log's last gap."`
	Gaps                uint64    `json:"gaps_total" metric:"history_gaps_total" help:"Times that records of the change log could not be stored or read."`
}

// Server holds statistics about client connections and the requests that they send.
type Server struct {
	Connections    map[string]int64  `json:"connections" metric:"connections protocol" help:"Open connections by protocol."`
	Accepted       uint64            `json:"accepted_total" metric:"connections_accepted_total" help:"Connections accepted."`
	Closed         map[string]uint64 `json:"closed_total" metric:"connections_closed_total reason" help:"Connections ended, by reason."`
	ReceivedBytes  uint64            `json:"received_bytes_total" metric:"received_bytes_total" help:"Bytes received from clients."`
	SentBytes      uint64            `json:"sent_bytes_total" metric:"sent_bytes_total" help:"Bytes sent to clients."`
	OutputBytes    int64             `json:"output_bytes" metric:"output_bytes" help:"Memory of replies that clients have not read yet."`
	InFlight       int64             `json:"in_flight" metric:"commands_in_flight" help:"Commands that wait for other nodes or for long work."`
	Blocked        int64             `json:"blocked_clients" metric:"blocked_clients" help:"Clients that wait for keys, in commands such as BLPOP."`
	Watching       int64             `json:"watching" metric:"watch_requests" help:"Requests that wait for changes of keys (WATCH of the native protocol)."`
	ChangesSent    uint64            `json:"watch_changes_total" metric:"watch_changes_total" help:"Changes sent to clients that watch keys."`
	Compacted      uint64            `json:"watch_compacted_total" metric:"watch_compacted_total" help:"Requests for changes that were not remembered any more, for example because a client reads too slowly."`
	Undone         uint64            `json:"undone_attempts_total" metric:"undone_attempts_total" help:"Scripts and transactions of a single node that could not run immediately and took the slower path."`
	AuthFailures   uint64            `json:"auth_failures_total" metric:"auth_failures_total" help:"Logins that failed."`
	AuthLockouts   uint64            `json:"auth_lockouts_total" metric:"auth_lockouts_total" help:"Logins that were refused without a check, because their address had reached auth-failures-per-minute. The log names the address."`
	SlowCommands   uint64            `json:"slow_commands_total" metric:"slow_commands_total" help:"Commands that took 100 ms or more. The log and the console name them."`
	Hits           uint64            `json:"hits_total" metric:"lookup_hits_total" help:"Reads that found their key."`
	Misses         uint64            `json:"misses_total" metric:"lookup_misses_total" help:"Reads that did not find their key."`
	Resident       Resident          `json:"resident_bytes"`
	BudgetBytes    int64             `json:"budget_bytes" metric:"memory_budget_bytes" help:"Memory that the process may use; 0 in an embedded node without a budget."`
	FootprintBytes int64             `json:"footprint_bytes" metric:"memory_footprint_bytes" help:"Part of the memory budget that is in use or reserved."`
	// CertificateExpiry contains one entry for each port that uses TLS. The keys are "data" and
	// "peer".
	CertificateExpiry map[string]time.Time `json:"certificate_expiry" metric:"tls_certificate_expiry_timestamp_seconds port" help:"Expiry time of the TLS certificate in use, by port."`
}

// Command holds the statistics for one command, combining calls over RESP and the native protocol.
type Command struct {
	Name   string `json:"name" label:"command"`
	Errors uint64 `json:"errors_total" metric:"command_errors_total" help:"Calls answered with an error, by command."`
	Calls  uint64 `json:"-"`
	// Untimed is the number of calls made inside scripts and transactions. These calls are not
	// timed individually, and are counted in the first bucket of Latency.
	Untimed uint64    `json:"-"`
	Latency Histogram `json:"latency" metric:"command_duration_seconds" help:"Time of calls inside the server, by command. Writes include the time until they are as durable as promised: on the disk, and in a cluster on a majority."`
}

// Histogram is a distribution of durations. Each duration is counted in the first bucket whose
// upper bound is greater than or equal to it. Counts has one more element than BoundsSeconds, and
// that last element counts the durations that exceed every bound.
type Histogram struct {
	BoundsSeconds []float64 `json:"bounds_seconds"`
	Counts        []uint64  `json:"counts"`
	SumSeconds    float64   `json:"sum_seconds"`
}

// Count returns the total number of recorded durations.
func (h Histogram) Count() (n uint64) {
	for _, c := range h.Counts {
		n += c
	}
	return n
}

// Quantile estimates the q-quantile, in seconds. Because the buckets are wide, it interpolates
// within a bucket on a logarithmic scale. The result is 0 for an empty histogram, and never exceeds
// the largest bound.
func (h Histogram) Quantile(q float64) float64 {
	rank := q * float64(h.Count())
	seen := 0.0
	if rank == 0 {
		return 0
	}
	for i, c := range h.Counts {
		if n := float64(c); seen+n >= rank {
			top := h.BoundsSeconds[min(i, len(h.BoundsSeconds)-1)]
			bottom := top / 4
			if i > 0 {
				bottom = h.BoundsSeconds[i-1]
			}
			return bottom * math.Pow(top/bottom, (rank-seen)/n)
		}
		seen += float64(c)
	}
	return h.BoundsSeconds[len(h.BoundsSeconds)-1]
}
