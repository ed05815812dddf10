package admin

import (
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Collector converts statistics to Prometheus metrics on request. So the data path keeps its own cheap
// counters and does not depend on Prometheus.
type Collector struct {
	Prefix string // of all names, such as "vegadb_"
	// Report is called once for each scrape, so that all values are from the same moment.
	Report func(s Scrape)
}

// Describe implements prometheus.Collector. It announces nothing: each metric is described where its
// value is reported, and the registry checks the result of each scrape.
func (c Collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (c Collector) Collect(ch chan<- prometheus.Metric) { c.Report(Scrape{c.Prefix, ch}) }

// Scrape takes the metrics for one request. The labels of its methods are names and values in turns.
// All values of one metric need the same help text.
type Scrape struct {
	prefix string
	ch     chan<- prometheus.Metric
}

// Gauge reports a value that can rise and fall.
func (s Scrape) Gauge(name, help string, value float64, labels ...string) {
	s.ch <- prometheus.MustNewConstMetric(s.describe(name, help, labels), prometheus.GaugeValue, value)
}

// Counter reports a value that only rises.
func (s Scrape) Counter(name, help string, value float64, labels ...string) {
	s.ch <- prometheus.MustNewConstMetric(s.describe(name, help, labels), prometheus.CounterValue, value)
}

// Histogram reports h with cumulative counts, as Prometheus requires.
func (s Scrape) Histogram(name, help string, h Histogram, labels ...string) {
	buckets := make(map[float64]uint64, len(h.BoundsSeconds))
	sum := uint64(0)
	for i, bound := range h.BoundsSeconds {
		if i < len(h.Counts) {
			sum += h.Counts[i]
		}
		buckets[bound] = sum
	}
	s.ch <- prometheus.MustNewConstHistogram(s.describe(name, help, labels), h.Count(), h.SumSeconds, buckets)
}

func (s Scrape) describe(name, help string, labels []string) *prometheus.Desc {
	values := prometheus.Labels{}
	for i := 0; i < len(labels); i += 2 {
		values[labels[i]] = labels[i+1]
	}
	return prometheus.NewDesc(s.prefix+name, help, nil, values)
}

// Truth returns the value of a gauge for a truth value: 1 or 0.
func Truth(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// timestamp converts a time to Prometheus' format; 0: none.
func timestamp(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return float64(t.UnixMilli()) / 1000
}

// newCollector returns the metrics of a node.
func newCollector(source Source) Collector {
	return Collector{Prefix: "vegadb_", Report: func(s Scrape) {
		f := source.Facts()
		reportData(s, &f)
		reportLog(s, &f)
		reportServer(s, &f)
		if f.Archive != nil {
			reportArchive(s, f.Archive)
		}
		if f.History != nil {
			reportHistory(s, f.History)
		}
		if f.Cluster != nil {
			reportCluster(s, f.Cluster)
			reportRaft(s, f.Cluster)
			reportTransactions(s, &f.Cluster.Transactions)
			reportTransfers(s, f.Cluster)
			reportPeers(s, f.Cluster.Peers)
		}
	}}
}

func reportData(s Scrape, f *Facts) {
	s.Gauge("build_info", "Always 1; the labels say which version runs.", 1,
		"version", f.Node.Version, "go_version", runtime.Version())
	s.Gauge("node_info", "Always 1; the labels show the node and its guarantees for a write.", 1,
		"node_id", f.Node.NodeID, "cluster_id", f.Node.ClusterID, "durability", f.Node.Durability)
	for name, n := range f.Node.Types {
		s.Gauge("keys_by_type", "Keys by type, including expired ones that are not deleted yet.", float64(n),
			"type", name)
	}
	s.Gauge("ready", "1 when data can be served.", Truth(f.State.Ready))
	s.Gauge("loading_ratio", "Progress of loading at start, 0 to 1.", f.State.Percent()/100)
	s.Gauge("partitions", "Partitions of the node.", float64(f.Node.Partitions))
	s.Gauge("keys", "Keys, including expired ones that are not deleted yet.", float64(f.Node.Keys))
	s.Gauge("expiring_keys", "Keys with an expiry.", float64(f.Node.Expiring))
	s.Counter("expired_keys_total", "Expired keys deleted.", float64(f.Node.Expired))
	s.Counter("clock_jumps_total", "Times that the system clock was set by more than 10 s, "+
		"or the machine was suspended. Keys expire by the new time.", float64(f.Node.ClockJumps))
	if lag := f.Node.StandbyLag; lag != nil {
		s.Gauge("standby_lag_seconds", "Only on a standby: it has all writes that its source has acknowledged "+
			"this long ago. Until a follower reports, the time since the node's start.", *lag)
	}
	s.Gauge("watched_keys",
		"Keys and prefixes whose changes are remembered because clients watch them, in each partition.",
		float64(f.Node.Watched))
	s.Gauge("watch_bytes", "Memory for these changes, at most 8 MiB for each partition.",
		float64(f.Node.WatchBytes))
	s.Gauge("memory_used_bytes", "Memory used by data.", float64(f.Memory.UsedBytes))
	s.Gauge("memory_limit_bytes", "Maximum memory for data; 0: no limit.", float64(f.Memory.LimitBytes))
	s.Counter("evicted_keys_total", "Keys deleted because of the memory limit, by the setting eviction.",
		float64(f.Node.Evicted))
	s.Counter("memory_refused_writes_total", "Writes refused because of the memory limit.",
		float64(f.Memory.RefusedWrites))
}

func reportLog(s Scrape, f *Facts) {
	s.Histogram("log_fsync_duration_seconds", "Time of each fsync of the log, with the write before it.",
		f.Log.Fsync)
	for reason, n := range map[string]uint64{"busy": f.Log.RefusedBusy, "no_space": f.Log.RefusedNoSpace} {
		s.Counter("log_refused_writes_total", "Writes that the log refused, by reason.", float64(n), "reason", reason)
	}
	s.Gauge("log_segments", "Files of the log.", float64(f.Log.Segments))
	s.Gauge("log_disk_bytes", "Disk space of the log's files.", float64(f.Log.DiskBytes))
	s.Gauge("log_live_bytes", "Part of the log that is in use.", float64(f.Log.LiveBytes))
	s.Gauge("log_queue_bytes", "Bytes appended and not yet written.", float64(f.Log.QueueBytes))
	s.Gauge("log_no_space", "1 while the disk is full and writes are refused.", Truth(f.Log.NoSpace))
	s.Counter("log_records_total", "Records appended.", float64(f.Log.Records))
	s.Counter("log_record_bytes_total", "Bytes of the records appended.", float64(f.Log.RecordBytes))
	s.Counter("log_commits_total", "Batches committed.", float64(f.Log.Commits))
	s.Counter("log_written_bytes_total", "Bytes written to the log's files.", float64(f.Log.WrittenBytes))
	s.Counter("log_truncated_segments_total", "Files of the log removed because snapshots cover them.",
		float64(f.Log.TruncatedSegments))
	s.Gauge("snapshot_running", "1 while snapshots are being taken.", Truth(f.Snapshot.Running))
	s.Gauge("snapshot_progress_ratio", "Progress of the running round of snapshots, 0 to 1.", f.Snapshot.Progress)
	s.Gauge("snapshot_last_success_timestamp_seconds",
		"Time of the last successful round of snapshots; 0: none since the start.", timestamp(f.Snapshot.LastOK))
	s.Gauge("snapshot_last_duration_seconds", "Time the last round took.", f.Snapshot.LastDurationSeconds)
	s.Gauge("snapshot_last_size_bytes", "Size of the last round's files.", float64(f.Snapshot.LastBytes))
	for result, n := range map[string]uint64{"ok": f.Snapshot.Written, "failed": f.Snapshot.Failed} {
		s.Counter("snapshots_total", "Rounds of snapshots that ended, by result.", float64(n), "result", result)
	}
}

func reportArchive(s Scrape, a *Archive) {
	s.Gauge("archive_lag_seconds", "Age of the oldest write that the archive may lack, in the partitions "+
		"that this node leads. Usually up to 1. Only with the setting archive.", a.LagSeconds)
	s.Counter("archive_uploaded_bytes_total", "Bytes of records and snapshots stored in the archive.",
		float64(a.UploadedBytes))
	s.Counter("archive_failures_total", "Attempts to upload to the archive, or to delete from it, that failed.",
		float64(a.Failures))
	s.Counter("archive_gaps_total", "Times that this node lacked the next records for the archive.", float64(a.Gaps))
}

func reportHistory(s Scrape, h *History) {
	s.Gauge("history_disk_bytes", "Disk space of the history's records and old snapshots.", float64(h.DiskBytes))
	s.Gauge("history_limit_bytes", "Disk space that history-disk-percent allows now.", float64(h.LimitBytes))
	s.Gauge("history_buffered_bytes", "Records of the history that wait for the disk.", float64(h.BufferedBytes))
	s.Gauge("history_since_timestamp_seconds",
		"Time back to which this node can restore its replicas that have a base; 0: the beginning.", timestamp(h.Since))
	s.Gauge("history_replicas_without_base", "Replicas on this node without a snapshot since their history's last gap.",
		float64(h.WithoutBase))
	s.Counter("history_gaps_total", "Times that records of the history could not be stored or read.", float64(h.Gaps))
}

func reportServer(s Scrape, f *Facts) {
	for protocol, n := range f.Server.Connections {
		s.Gauge("connections", "Open connections by protocol.", float64(n), "protocol", protocol)
	}
	for reason, n := range f.Server.Closed {
		s.Counter("connections_closed_total", "Connections ended, by reason.", float64(n), "reason", reason)
	}
	for port, expires := range f.Server.CertificateExpiry {
		s.Gauge("tls_certificate_expiry_timestamp_seconds", "Expiry time of the TLS certificate in use, by port.",
			float64(expires.Unix()), "port", port)
	}
	s.Counter("connections_accepted_total", "Connections accepted.", float64(f.Server.Accepted))
	s.Counter("received_bytes_total", "Bytes received from clients.", float64(f.Server.ReceivedBytes))
	s.Counter("sent_bytes_total", "Bytes sent to clients.", float64(f.Server.SentBytes))
	s.Gauge("output_bytes", "Memory of replies that clients have not read yet.", float64(f.Server.OutputBytes))
	s.Gauge("blocked_clients", "Clients that wait for keys, in commands such as BLPOP.", float64(f.Server.Blocked))
	s.Gauge("watch_requests", "Requests that wait for changes of keys (WATCH of the native protocol).",
		float64(f.Server.Watching))
	s.Counter("watch_changes_total", "Changes sent to clients that watch keys.", float64(f.Server.ChangesSent))
	s.Counter("watch_compacted_total",
		"Requests for changes that were not remembered any more, for example because a client reads too slowly.",
		float64(f.Server.Compacted))
	s.Counter("undone_attempts_total",
		"Scripts and transactions of a single node that could not run at once, and took the slower way.",
		float64(f.Server.Undone))
	s.Gauge("commands_in_flight", "Commands that wait for other nodes or for long work.",
		float64(f.Server.InFlight))
	s.Counter("auth_failures_total", "Logins that failed.", float64(f.Server.AuthFailures))
	s.Counter("slow_commands_total", "Commands that took 100 ms or more. The log and the console name them.",
		float64(f.Server.SlowCommands))
	s.Counter("lookup_hits_total", "Reads that found their key.", float64(f.Server.Hits))
	s.Counter("lookup_misses_total", "Reads that did not find their key.", float64(f.Server.Misses))
	for _, cmd := range f.Commands {
		s.Counter("command_errors_total", "Calls answered with an error, by command.", float64(cmd.Errors),
			"command", cmd.Name)
		s.Histogram("command_duration_seconds",
			"Time of calls inside the server, by command. Writes include the time until they are "+
				"as durable as promised: on the disk, and in a cluster on a majority.",
			cmd.Latency, "command", cmd.Name)
	}
}
