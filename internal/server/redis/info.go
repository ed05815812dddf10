package redis

import (
	"context"
	"fmt"
	"maps"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// infoView is the server as one client is shown it.
type infoView struct {
	*Service
	asCluster bool // at the Redis Cluster port
	viaProxy  bool // other nodes may have the keys of the client that asks
	// databases has the figures of the whole cluster. nil: the section Keyspace is about this node.
	databases []wire.DatabaseCount
}

func infoSections(s *Service) []infoSection {
	all := []infoSection{
		{Name: "Server", Write: infoServer},
		{Name: "Clients", Write: infoClients},
		{Name: "Memory", Write: infoMemory},
		{Name: "Persistence", Write: infoPersistence},
		{Name: "Stats", Write: infoStats},
		{Name: "Replication", Write: infoReplication},
		{Name: "CPU", Write: infoCPU},
		{Name: "Modules", Write: infoModules},
		{Name: "Commandstats", Write: infoCommandStats, Extra: true},
		{Name: "Errorstats", Write: infoErrorStats},
		{Name: "Latencystats", Write: infoLatencyStats, Extra: true},
		{Name: "Cluster", Write: infoCluster},
		{Name: "Keyspace", Write: infoKeyspace},
	}
	if !s.HasNode() {
		all = slices.DeleteFunc(all, func(section infoSection) bool {
			return slices.Contains([]string{"Memory", "Persistence"}, section.Name)
		})
	}
	if s.Options.Cluster != nil && (s.Options.Cluster.View() != nil || !s.HasNode()) {
		all = append(all, infoSection{Name: "Forwarding", Write: infoForwarding})
	}
	return all
}

func handleInfo(s *frontEnd, cmd call) {
	if s.shared.Engine != nil {
		s.conn.DependOn(s.shared.Local.Partitions.Latest()) // it counts keys
	}
	view := infoView{Service: s.service, asCluster: s.conn.RedisCluster, viaProxy: s.conn.UsesProxy()}
	withSizes := asksForKeySizes(cmd.args) && s.shared.Engine != nil && s.shared.Local.Ready()
	ofCluster := s.conn.UsesProxy() && wantedSections(cmd.args).include(infoSection{Name: "Keyspace"})
	if s.withinExec || (!withSizes && !ofCluster) {
		writeInfo(s.out, cmd.args, view, infoSections(s.service))
		return
	}
	own := request.CloneArgs(cmd.args)
	s.async(cmd.spec, func(ctx context.Context, w *resp.Writer) {
		if ofCluster {
			view.databases = view.countInCluster(ctx)
		}
		if withSizes {
			writeInfoWithKeySizes(w, own, view)
			return
		}
		writeInfo(w, own, view, infoSections(view.Service))
	}, nil)
}

// infoCountTimeout is how long INFO waits for the leaders.
const infoCountTimeout = time.Second

// countInCluster returns nil if a leader is missing or slow: INFO must answer in an outage, too.
func (s infoView) countInCluster(ctx context.Context) []wire.DatabaseCount {
	if v := s.Options.Cluster.View(); v != nil && v.Leaderless > 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, infoCountTimeout)
	defer cancel()
	counts, err := s.Options.Cluster.CountByDatabase(ctx)
	if err != nil {
		return nil
	}
	return counts
}

func infoServer(s infoView, b *infoText) {
	_, clusterID := s.Identity()
	b.Field("redis_version", Version)
	b.Field("redis_mode", redisMode(s.asCluster))
	b.Field("vegadb_version", s.Options.Version)
	b.Field("vegadb_role", s.role())
	b.Field("os", runtime.GOOS)
	b.Field("arch_bits", 32<<(^uint(0)>>63))
	b.Field("go_version", runtime.Version())
	b.Field("process_id", os.Getpid())
	b.Field("process_supervised", "no")
	b.Field("run_id", s.MyRedisID())
	b.Field("cluster_id", clusterID)
	b.Field("tcp_port", s.Addr.Load().Port())
	b.Field("uptime_in_seconds", int64(s.uptime().Seconds()))
	b.Field("uptime_in_days", int64(s.uptime().Hours()/24))
	b.Field("server_time_usec", s.Options.Clock().UnixMicro())
	b.Field("io_threads_active", 0)
	b.Field("data_dir", s.Live.Current().DataDir)
}

func infoClients(s infoView, b *infoText) {
	st := s.Stats()
	connected := int64(0)
	for _, n := range st.Connections {
		connected += n
	}
	b.Field("connected_clients", connected)
	b.Field("maxclients", s.Live.Current().MaxConnections)
	for _, p := range []metrics.Protocol{metrics.ProtocolRESP, metrics.ProtocolNative, metrics.ProtocolUnknown} {
		b.Field("clients_"+p.String(), st.Connections[p.String()])
	}
	b.Field("blocked_clients", s.CountBlocked())
	b.Field("tracking_clients", s.Hub.TrackingClients())
	var keys, streams int
	if s.viaProxy {
		keys, streams = s.keysOfBlockedClients()
	} else if s.Engine != nil {
		keys, streams = s.Engine.AwaitedKeys(store.KindStream)
	}
	b.Field("total_blocking_keys", keys)
	b.Field("total_blocking_keys_on_nokey", streams) // their readers look again when the key is deleted
}

func infoPersistence(s infoView, b *infoText) {
	st := s.Local.Stats()
	b.Flag("loading", !s.Local.Ready() || !s.Users.Known())
	b.Field("durability", st.Node.Durability)
	b.Field("rdb_changes_since_last_save", s.Local.Snapshots.Unsaved())
	b.Flag("rdb_bgsave_in_progress", st.Snapshot.Running)
	b.Field("rdb_last_save_time", s.lastSaveUnix())
	b.Field("rdb_last_bgsave_status", okOrErr(st.Snapshot.LastError == ""))
	b.Field("rdb_last_bgsave_time_sec", int64(st.Snapshot.LastDurationSeconds))
	b.Field("rdb_current_bgsave_time_sec", -1)
	b.Field("rdb_saves", st.Snapshot.Written)
	b.Flag("aof_enabled", st.Node.Durability != "in-memory")
	b.Flag("aof_rewrite_in_progress", st.Snapshot.Erasing)
	b.Field("aof_rewrite_scheduled", 0)
	b.Field("aof_last_rewrite_time_sec", -1)
	b.Field("aof_current_rewrite_time_sec", -1)
	b.Field("aof_last_bgrewrite_status", okOrErr(!st.Snapshot.EraseFailed))
	b.Field("aof_current_size", st.Log.DiskBytes)
	b.Field("aof_last_write_status", okOrErr(!st.Log.NoSpace))
	b.Field("log_segments", st.Log.Segments)
	b.Field("log_bytes_appended", st.Log.RecordBytes)
	b.Field("log_fsyncs", st.Log.Fsyncs)
}

func infoStats(s infoView, b *infoText) {
	st := s.Stats()
	n := s.Local.Stats()
	b.Field("total_connections_received", st.Accepted)
	b.Field("total_commands_processed", st.Calls)
	b.Field("instantaneous_ops_per_sec", s.Rates.Calls.Load())
	b.Field("total_net_input_bytes", st.ReceivedBytes)
	b.Field("total_net_output_bytes", st.SentBytes)
	b.Field("instantaneous_input_kbps", s.Rates.KBIn.Load())
	b.Field("instantaneous_output_kbps", s.Rates.KBOut.Load())
	b.Field("rejected_connections",
		st.Closed[metrics.ClosedTooMany.String()]+st.Closed[metrics.ClosedTooManyFromAddress.String()])
	b.Field("expired_keys", n.Node.Expired)
	b.Field("evicted_keys", n.Node.Evicted)
	b.Field("evicted_clients", st.Closed[metrics.ClosedBufferLimit.String()])
	b.Field("client_query_buffer_limit_disconnections", st.Closed[metrics.ClosedInputLimit.String()])
	b.Field("client_output_buffer_limit_disconnections", st.Closed[metrics.ClosedOutputLimit.String()])
	b.Field("keyspace_hits", st.Hits)
	b.Field("keyspace_misses", st.Misses)
	b.Field("pubsub_channels", len(s.Hub.Names(pubsub.Channel, nil)))
	b.Field("pubsub_patterns", s.Hub.Patterns())
	b.Field("pubsubshard_channels", len(s.Hub.Names(pubsub.Sharded, nil)))
	b.Field("latest_fork_usec", 0)
	b.Field("total_error_replies", errorsOf(st.Commands))
	b.Field("acl_access_denied_auth", st.AuthFailures)
	denied := &s.Counters.Denied
	b.Field("acl_access_denied_cmd", denied.Commands.Load())
	b.Field("acl_access_denied_key", denied.Keys.Load())
	b.Field("acl_access_denied_channel", denied.Channels.Load())
	b.Field("acl_access_denied_db", denied.Databases.Load())
	b.Field("slowlog_commands_count", st.SlowCommands)
	b.Field("undone_attempts", st.Undone)
	b.Field("writes_refused_over_memory_limit", n.Memory.RefusedWrites)
}

// infoReplication reports every node as a master, because each leads partitions or could do so. On a standby, all
// are replicas.
func infoReplication(s infoView, b *infoText) {
	b.Field("role", s.replicationRole("slave"))
	b.Field("connected_slaves", 0)
	b.Field("master_replid", s.MyRedisID())
	b.Field("master_repl_offset", s.logOffset())
	b.Field("second_repl_offset", -1)
	b.Field("repl_backlog_active", 0)
	b.Field("repl_backlog_size", 0)
	c := s.Local.Stats().Cluster
	if c == nil || !c.Clustered {
		return
	}
	connected := slices.DeleteFunc(c.Peers, func(p stats.Peer) bool { return !p.Connected })
	b.Field("peers_connected", len(connected))
	b.Field("raft_groups_led", c.Raft.Leaders)
	b.Field("raft_groups_followed", c.Raft.Followers+c.Raft.Learners)
	b.Field("raft_groups_leaderless", c.Raft.Leaderless)
	b.Field("raft_apply_lag_entries", c.Raft.ApplyLag)
	b.Field("raft_laggards", c.Raft.Laggards)
	b.Field("raft_log_memory_bytes", c.Raft.LogMemoryBytes)
}

func infoCPU(_ infoView, b *infoText) {
	user, system := metrics.CPUSeconds()
	b.Field("used_cpu_sys", fmt.Sprintf("%.6f", system))
	b.Field("used_cpu_user", fmt.Sprintf("%.6f", user))
}

func infoCommandStats(s infoView, b *infoText) {
	for _, c := range s.Stats().Commands {
		usec := 1e6 * c.Latency.SumSeconds
		b.Field("cmdstat_"+strings.ToLower(c.Name),
			fmt.Sprintf("calls=%d,usec=%.0f,usec_per_call=%.2f,rejected_calls=0,failed_calls=%d",
				c.Calls, usec, usec/float64(max(c.Calls, 1)), c.Errors))
	}
}

func infoLatencyStats(s infoView, b *infoText) {
	for _, c := range s.Stats().Commands {
		h := c.Latency
		h.Counts[0] -= c.Untimed
		if h.Count() > 0 {
			b.Field("latency_percentiles_usec_"+strings.ToLower(c.Name), fmt.Sprintf("p50=%.3f,p99=%.3f,p99.9=%.3f",
				1e6*h.Quantile(.5), 1e6*h.Quantile(.99), 1e6*h.Quantile(.999)))
		}
	}
}

func infoCluster(s infoView, b *infoText) {
	b.Flag("cluster_enabled", s.asCluster)
	if !s.Local.Clustered() {
		return
	}
	st := s.Local.Stats()
	t, _ := s.Local.Topology()
	b.Field("cluster_epoch", t.Epoch)
	b.Field("cluster_nodes", len(t.Nodes))
	b.Field("partitions", s.PartitionCount())
	b.Field("partitions_led", st.Node.Led)
	b.Field("partitions_held", st.Node.Replicated)
	c := st.Cluster
	if c == nil {
		return
	}
	b.Field("cluster_nodes_down", c.CountMembers(wire.NodeDown))
	b.Field("cluster_meta_leader", c.MetaLeader)
	b.Field("cluster_detached", c.Detached)
	b.Field("cluster_replicas_wanted", c.Replicas)
	b.Field("partitions_without_leader", c.Partitions.WithoutLeader)
	b.Field("partitions_degraded", c.Partitions.Degraded)
	b.Field("partitions_without_majority", c.Partitions.WithoutMajority)
	b.Field("partitions_moving", len(c.Moves))
	b.Field("sessions", c.Sessions)
}

func infoKeyspace(s infoView, b *infoText) {
	counts := s.databases
	if counts == nil && s.Engine != nil && s.Local.Ready() { // before that, the tables are being loaded
		counts = s.Engine.Databases()
	}
	for db, n := range counts {
		if n.Entries > 0 {
			b.Field(fmt.Sprintf("db%d", db), fmt.Sprintf("keys=%d,expires=%d,avg_ttl=0", n.Entries, n.Expiring))
		}
	}
}

func errorsOf(commands []stats.Command) (n uint64) {
	for i := range commands {
		n += commands[i].Errors
	}
	return n
}

func okOrErr(ok bool) string {
	if ok {
		return "ok"
	}
	return "err"
}

// infoForwarding adds information about forwarded requests and the cluster.
func infoForwarding(s infoView, b *infoText) {
	st := s.Options.Cluster.Stats()
	b.Field("requests_forwarded", st.Total)
	b.Field("commands_cut_by_partition", st.Divided)
	b.Flag("cluster_reached", s.Options.Cluster.Err() == nil)
	v := s.Options.Cluster.View()
	if v == nil {
		return
	}
	b.Field("cluster_id", v.ClusterID)
	b.Field("cluster_epoch", v.Epoch)
	b.Field("cluster_nodes", v.Nodes)
	b.Field("cluster_nodes_down", v.NodesDown)
	b.Field("cluster_partitions", v.Slots.Len())
	b.Field("cluster_partitions_without_leader", v.Leaderless)
}

// role returns the name of the program in INFO.
func (s *Service) role() string {
	if s.HasNode() {
		return "node"
	}
	return "router"
}

func infoErrorStats(s infoView, b *infoText) {
	counts := s.Counters.ErrorCodes.Counts()
	for _, code := range slices.Sorted(maps.Keys(counts)) {
		b.Field("errorstat_"+code, fmt.Sprint("count=", counts[code]))
	}
}

func infoMemory(s infoView, b *infoText) {
	st := s.Local.Stats().Memory
	m := s.memoryFigures()
	b.Field("used_memory", st.UsedBytes)
	b.Field("used_memory_human", humanSize(st.UsedBytes))
	scripts, size := s.Scripts.Cached()
	b.Field("used_memory_scripts", size)
	b.Field("number_of_cached_scripts", scripts)
	b.Field("used_memory_rss", m.resident)
	b.Field("used_memory_rss_human", humanSize(m.resident))
	b.Field("used_memory_peak", m.peak)
	b.Field("used_memory_peak_human", humanSize(m.peak))
	b.Field("used_memory_peak_perc", fmt.Sprintf("%.2f%%", 100*float64(st.UsedBytes)/float64(max(m.peak, 1))))
	b.Field("used_memory_overhead", m.heap)
	b.Field("used_memory_startup", 0)
	b.Field("used_memory_dataset", st.UsedBytes)
	b.Field("used_memory_go_heap", m.heap)
	b.Field("mem_clients_normal", s.Buffers.Used())
	b.Field("mem_clients_slaves", 0)
	b.Field("mem_fragmentation_ratio", fmt.Sprintf("%.2f", float64(m.resident)/float64(max(st.UsedBytes+m.heap, 1))))
	b.Field("mem_fragmentation_bytes", m.resident-st.UsedBytes-m.heap)
	b.Field("lazyfree_pending_objects", 0)
	b.Field("active_defrag_running", 0)
	b.Field("maxmemory", st.LimitBytes)
	b.Field("maxmemory_human", humanSize(st.LimitBytes))
	b.Field("maxmemory_policy", s.Live.Current().Eviction)
	b.Field("output_held", s.Unsent.Load())
	b.Field("buffers_used", s.Buffers.Used())
	b.Field("buffer_limit", s.Buffers.Limit())
}

// humanSize formats bytes as Redis does in INFO: 512B, 64.45K, 19.95M.
func humanSize(n int64) string {
	if n < 1024 {
		return strconv.FormatInt(n, 10) + "B"
	}
	size := float64(n) / 1024
	unit := 0
	for ; size >= 1024 && unit < len("KMGTP")-1; unit++ {
		size /= 1024
	}
	return fmt.Sprintf("%.2f%c", size, "KMGTP"[unit])
}

// memoryFigures describe the memory of the process, in bytes.
type memoryFigures struct {
	heap     int64 // the Go heap: connections, buffers, indexes
	resident int64 // in physical memory
	peak     int64 // the most that was resident
}

func (s *Service) memoryFigures() memoryFigures {
	var rt runtime.MemStats
	runtime.ReadMemStats(&rt)
	m := memoryFigures{heap: int64(rt.HeapAlloc)}
	m.resident = max(metrics.ResidentBytes(), s.Local.Stats().Memory.UsedBytes)
	m.peak = max(metrics.PeakBytes(), m.resident)
	return m
}
