package stats

import (
	"math"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
)

// State reports whether the node is ready to serve clients and, during startup, how much of its
// data has been loaded.
type State struct {
	Ready    bool   `json:"ready" metric:"ready" help:"1 if the node is ready to serve data, otherwise 0."`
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
//
// INFO, the JSON API and /metrics are all derived from Facts. The struct tags in this file give
// each field's JSON name, Prometheus metric and description; see the package documentation.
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
	Fitness   *Fitness      `json:"fitness,omitempty"` // nil if the node is fit to lead
	Commands  []Command     `json:"commands"`          // only commands that have been called
	Indexes   []SearchIndex `json:"indexes,omitempty"`

	RejectsWrites map[string]string `json:"refuses_writes,omitempty"` // see wire.NodeStatus.RejectsWrites
	Health        *health.Report    `json:"health,omitempty"`
	Routers       []Router          `json:"routers,omitempty"` // the routers that are connected to this node
}

// Router describes a router as of its latest poll of a node.
type Router struct {
	Name   string         `json:"name"`
	Health *health.Report `json:"health,omitempty"`
}

// Node describes the node and its data.
type Node struct {
	Version string `json:"version"`
	// Name is the configured node name, or the host name by default. It is not necessarily unique
	// in the cluster.
	Name              string           `json:"name"`
	NodeID            string           `json:"node_id"`
	ClusterID         string           `json:"cluster_id"`
	Addr              string           `json:"addr"`
	StartedAt         time.Time        `json:"started_at"`
	Durability        string           `json:"durability"` // always, everysec, never or in-memory
	Led               int              `json:"-"`          // number of partitions that it leads
	Replicated        int              `json:"-"`          // number of partitions with a replica here
	Partitions        int              `json:"partitions" metric:"partitions" help:"Number of partitions on this node."`
	Keys              int64            `json:"keys" metric:"keys" help:"Number of keys, including expired keys that have not been deleted yet."`
	Types             map[string]int64 `json:"types,omitempty" metric:"keys_by_type type" help:"Number of keys by type, including expired keys that have not been deleted yet."`
	Expiring          int64            `json:"expiring_keys" metric:"expiring_keys" help:"Number of keys that have an expiry time."`
	Expired           uint64           `json:"expired_keys_total" metric:"expired_keys_total" help:"Number of keys deleted because they expired."`
	ClockJumps        uint64           `json:"clock_jumps_total" metric:"clock_jumps_total" help:"Number of times that the system clock jumped by more than 10 seconds or the machine was suspended. Keys then expire according to the new time, unless most nodes disagree with it."`
	Evicted           uint64           `json:"evicted_keys_total" metric:"evicted_keys_total" help:"Number of keys evicted to stay within the memory limit, as configured by the eviction setting."`
	Watched           int              `json:"watched" metric:"watched_keys" help:"Number of keys and prefixes whose changes are retained because clients are watching them, summed over all partitions."`
	WatchBytes        int              `json:"watch_bytes" metric:"watch_bytes" help:"Memory used by the changes retained for watches. The limit is 8 MiB per partition."`
	Unusable          map[string]int64 `json:"safety_net_unusable,omitempty" metric:"safety_net_unusable net" help:"1 if a safety net (undo, archive or standby) is enabled but is not working on this node. Run vega-client cluster status to see why."`
	UsersFileRejected bool             `json:"users_file_refused" metric:"users_file_refused" help:"1 if this node has not applied a change to its users file or to requirepass. Run vega-client cluster status to see why."`
	DictionaryUnread  bool             `json:"dictionary_unreadable" metric:"compression_dictionary_unreadable" help:"1 if this node could not read its compression-dictionary file at startup and is using a fallback. The server log gives the reason."`
	StandbyLag        *float64         `json:"standby_lag_seconds,omitempty" metric:"standby_lag_seconds" help:"Replication lag of a standby, which has every write that its source acknowledged at least this long ago. Until a follower has reported, this is the time since the node started. Only standbys export this metric."`
}

// Fitness describes why a node should not lead. See wire.Fitness.
type Fitness struct {
	Held            map[string]int64 `json:"held" metric:"held_back cause" help:"1 if this node is held back from leading, or 0 if it would be but too many other nodes are. The cause is disk, network, cpu, stalls, crashes or clock, or one of distance and operator, which are not faults. Not exported by a node that is fit to lead."`
	MeasuredSeconds float64          `json:"measured_seconds" metric:"held_back_measured_seconds" help:"The last measurement that counted against this node: its delay per write, the length of a stall, or the offset of its clock."`
	SinceSeconds    int64            `json:"since_seconds" metric:"held_back_since_timestamp_seconds" help:"Unix time at which this node was found to be unfit to lead."`
}

// Archive describes the node's uploads to the archive, which is a copy of the change log and
// snapshots that is stored outside the cluster.
type Archive struct {
	LagSeconds    float64 `json:"lag_seconds" metric:"archive_lag_seconds" help:"Age of the oldest write that may be missing from the archive, in the partitions led by this node. It is normally about 1 second. Exported only if the archive setting is set."`
	UploadedBytes uint64  `json:"uploaded_bytes_total" metric:"archive_uploaded_bytes_total" help:"Bytes of records and snapshots uploaded to the archive."`
	Failures      uint64  `json:"failures_total" metric:"archive_failures_total" help:"Number of failed attempts to upload to the archive or to delete from it."`
	Gaps          uint64  `json:"gaps_total" metric:"archive_gaps_total" help:"Number of times that this node did not have the next records to archive, or found that objects were missing from the archive."`
}

// Memory describes how much memory the node's data uses.
type Memory struct {
	UsedBytes      int64  `json:"used_bytes" metric:"memory_used_bytes" help:"Memory used by stored data."`
	LimitBytes     int64  `json:"limit_bytes" metric:"memory_limit_bytes" help:"Maximum memory for stored data, or 0 if there is no limit. This is the memory-limit setting, or a lower value if that setting does not fit in the memory budget."`
	EvictableBytes int64  `json:"evictable_bytes" metric:"memory_evictable_bytes" help:"The part of the stored data that the eviction policy may evict. With a volatile policy, it is estimated from the share of keys that have an expiry time."`
	RejectedWrites uint64 `json:"refused_writes_total" metric:"memory_refused_writes_total" help:"Number of writes rejected because the memory limit was reached."`
	PlainBytes     int64  `json:"plain_bytes" metric:"memory_plain_bytes" help:"Memory that the data would use without compression."`
	Decompressions int64  `json:"decompressions_total" metric:"memory_decompressions_total" help:"Number of values and collection elements that were decompressed."`

	// The remaining fields are the node's inputs for computing Resident. See store.Memory for their
	// meaning.
	AllocatedBytes int64 `json:"-"`
	TableBytes     int64 `json:"-"`
	IndexBytes     int64 `json:"-"`
}

// Resident breaks down the process's physical memory by use. All values are in bytes.
type Resident struct {
	Data int64 `json:"data" metric:"memory_resident_bytes part=data" help:"Resident memory of the process, broken down by use."`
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
	Segments          int       `json:"segments" metric:"log_segments" help:"Number of segment files in the write-ahead log."`
	DiskBytes         int64     `json:"disk_bytes" metric:"log_disk_bytes" help:"Disk space used by the write-ahead log's segment files."`
	LiveBytes         int64     `json:"live_bytes" metric:"log_live_bytes" help:"Size of the part of the write-ahead log that is in use."`
	QueueBytes        int64     `json:"queue_bytes" metric:"log_queue_bytes" help:"Bytes appended to the write-ahead log but not yet written to its files."`
	Records           uint64    `json:"records_total" metric:"log_records_total" help:"Number of records appended to the write-ahead log."`
	RecordBytes       uint64    `json:"record_bytes_total" metric:"log_record_bytes_total" help:"Total size of the records appended to the write-ahead log."`
	Commits           uint64    `json:"commits_total" metric:"log_commits_total" help:"Number of record batches committed to the write-ahead log."`
	WrittenBytes      uint64    `json:"written_bytes_total" metric:"log_written_bytes_total" help:"Bytes written to the write-ahead log's segment files."`
	RejectedBusy      uint64    `json:"refused_busy_total" metric:"log_refused_writes_total reason=busy" help:"Number of writes rejected by the write-ahead log, by reason."`
	RejectedNoSpace   uint64    `json:"refused_no_space_total" metric:"log_refused_writes_total reason=no_space"`
	NoSpace           bool      `json:"no_space" metric:"log_no_space" help:"1 if writes are being rejected because the disk is full, otherwise 0."`
	TruncatedSegments uint64    `json:"truncated_segments_total" metric:"log_truncated_segments_total" help:"Number of log segment files removed because snapshots cover their contents."`
	Fsyncs            uint64    `json:"-"`
	Fsync             Histogram `json:"fsync" metric:"log_fsync_duration_seconds" help:"Duration of each fsync of the write-ahead log, including the write that precedes it."`
}

// Snapshot holds statistics about snapshot rounds, in which the node writes snapshots of its
// partitions to disk.
type Snapshot struct {
	Running             bool      `json:"running" metric:"snapshot_running" help:"1 if a snapshot round is in progress, otherwise 0."`
	Progress            float64   `json:"progress" metric:"snapshot_progress_ratio" help:"Progress of the current snapshot round, from 0 to 1."`
	LastOK              time.Time `json:"last_ok" metric:"snapshot_last_success_timestamp_seconds" help:"Time of the last successful snapshot round, or 0 if there has been none since startup."`
	LastDurationSeconds float64   `json:"last_duration_seconds" metric:"snapshot_last_duration_seconds" help:"Duration of the last snapshot round."`
	LastBytes           int64     `json:"last_bytes" metric:"snapshot_last_size_bytes" help:"Total size of the snapshots written in the last round."`
	Erasing             bool      `json:"erasing,omitempty"`      // BGREWRITEAOF is running or scheduled
	EraseFailed         bool      `json:"erase_failed,omitempty"` // the last BGREWRITEAOF was incomplete
	LastError           string    `json:"last_error,omitempty"`
	Written             uint64    `json:"written_total" metric:"snapshots_total result=ok" help:"Number of finished snapshot rounds, by result."`
	Failed              uint64    `json:"failed_total" metric:"snapshots_total result=failed"`
}

// ChangeLog holds statistics for this node's change log, which records past writes for undo and the
// change feed.
type ChangeLog struct {
	DiskBytes           int64     `json:"disk_bytes" metric:"history_disk_bytes" help:"Disk space used by the change log's records and old snapshots."`
	LimitBytes          int64     `json:"limit_bytes" metric:"history_limit_bytes" help:"Disk space that the history-disk-percent setting currently allows. The change log may exceed it to retain the last minute of changes, or while an undo is running."`
	BufferedBytes       int64     `json:"buffered_bytes" metric:"history_buffered_bytes" help:"Total size of the change log records that are waiting to be written to disk."`
	Since               time.Time `json:"since" metric:"history_since_timestamp_seconds" help:"Earliest time to which this node can restore its replicas, considering only replicas that have a base snapshot. 0 means that the history reaches back to the beginning."`
	WithoutBaseSnapshot int       `json:"replicas_without_base" metric:"history_replicas_without_base" help:"Number of replicas on this node that have no snapshot since the last gap in their change log."`
	Gaps                uint64    `json:"gaps_total" metric:"history_gaps_total" help:"Number of times that change log records could not be stored or read."`
}

// Server holds statistics about client connections and the requests that they send.
type Server struct {
	Connections    map[string]int64  `json:"connections" metric:"connections protocol" help:"Number of open client connections, by protocol."`
	Accepted       uint64            `json:"accepted_total" metric:"connections_accepted_total" help:"Number of client connections accepted."`
	Closed         map[string]uint64 `json:"closed_total" metric:"connections_closed_total reason" help:"Number of client connections closed, by reason."`
	ReceivedBytes  uint64            `json:"received_bytes_total" metric:"received_bytes_total" help:"Bytes received from clients."`
	SentBytes      uint64            `json:"sent_bytes_total" metric:"sent_bytes_total" help:"Bytes sent to clients."`
	OutputBytes    int64             `json:"output_bytes" metric:"output_bytes" help:"Memory used by replies that clients have not read yet."`
	InFlight       int64             `json:"in_flight" metric:"commands_in_flight" help:"Number of commands that are waiting for other nodes or for a long-running operation."`
	Blocked        int64             `json:"blocked_clients" metric:"blocked_clients" help:"Number of clients that are waiting for keys in a blocking command such as BLPOP."`
	Watching       int64             `json:"watching" metric:"watch_requests" help:"Number of native protocol WATCH requests that are waiting for keys to change."`
	ChangesSent    uint64            `json:"watch_changes_total" metric:"watch_changes_total" help:"Number of changes sent to clients that are watching keys."`
	Compacted      uint64            `json:"watch_compacted_total" metric:"watch_compacted_total" help:"Number of watch requests that asked for changes that had already been discarded, for example because the client was reading too slowly."`
	Undone         uint64            `json:"undone_attempts_total" metric:"undone_attempts_total" help:"Number of scripts and transactions on a single node whose fast-path attempt was rolled back, and that were rerun on the slower path."`
	AuthFailures   uint64            `json:"auth_failures_total" metric:"auth_failures_total" help:"Number of failed login attempts."`
	AuthLockouts   uint64            `json:"auth_lockouts_total" metric:"auth_lockouts_total" help:"Number of login attempts rejected without checking the password, because the client's address had reached the auth-failures-per-minute limit. The server log shows the address."`
	SlowCommands   uint64            `json:"slow_commands_total" metric:"slow_commands_total" help:"Number of commands that took 100 ms or longer. The server log and the console list them."`
	Hits           uint64            `json:"hits_total" metric:"lookup_hits_total" help:"Number of reads that found their key."`
	Misses         uint64            `json:"misses_total" metric:"lookup_misses_total" help:"Number of reads that did not find their key."`
	PubSubFailing  bool              `json:"pubsub_failing" metric:"pubsub_failing" help:"1 if PUBLISH or SUBSCRIBE has failed on this server because it cannot exchange messages with a majority of the nodes, until they work again."`
	Resident       Resident          `json:"resident_bytes"`
	BudgetBytes    int64             `json:"budget_bytes" metric:"memory_budget_bytes" help:"Total memory that the process may use, or 0 for an embedded node that has no memory budget."`
	FootprintBytes int64             `json:"footprint_bytes" metric:"memory_footprint_bytes" help:"Amount of the memory budget that is in use or reserved."`
	// CertificateExpiry contains one entry for each port that uses TLS. The keys are "data",
	// "peer" and, for a router's own certificate, "cluster".
	CertificateExpiry map[string]time.Time `json:"certificate_expiry" metric:"tls_certificate_expiry_timestamp_seconds port" help:"Expiry time of the TLS certificate in use, by port."`
}

// Command holds the statistics for one command, combining calls over RESP and the native protocol.
type Command struct {
	Name   string `json:"name" label:"command"`
	Errors uint64 `json:"errors_total" metric:"command_errors_total" help:"Number of calls that returned an error, by command."`
	Calls  uint64 `json:"-"`
	// Untimed is the number of calls made inside scripts and transactions. These calls are not
	// timed individually, and are counted in the first bucket of Latency.
	Untimed uint64    `json:"-"`
	Latency Histogram `json:"latency" metric:"command_duration_seconds" help:"Time that calls spend inside the server, by command. For writes, this includes waiting for the promised durability, which means reaching the disk and, in a cluster, a majority of the replicas."`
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
	// rank is the number of durations at or below the quantile.
	rank := q * float64(h.Count())
	seen := 0.0
	if rank == 0 {
		return 0
	}
	for i, c := range h.Counts {
		if n := float64(c); seen+n >= rank {
			top := h.BoundsSeconds[min(i, len(h.BoundsSeconds)-1)]
			// The first bucket has no lower bound, so assume a quarter of its upper bound.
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
