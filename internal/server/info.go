package server

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

func infoSections(s *Server) []infoSection[*Session] {
	server := func(write func(*Server, *infoText)) func(*Session, *infoText) {
		return func(s *Session, b *infoText) { write(s.srv, b) }
	}
	all := []infoSection[*Session]{
		{Name: "Server", Write: infoServer}, {Name: "Clients", Write: server(infoClients)}, {Name: "Memory", Write: server(infoMemory)},
		{Name: "Persistence", Write: server(infoPersistence)}, {Name: "Stats", Write: server(infoStats)}, {Name: "Replication", Write: server(infoReplication)},
		{Name: "CPU", Write: server(infoCPU)}, {Name: "Commandstats", Write: server(infoCommandStats), Extra: true},
		{Name: "Errorstats", Write: server(infoErrorStats)}, {Name: "Cluster", Write: infoCluster},
		{Name: "Keyspace", Write: server(infoKeyspace)},
	}
	if !s.hasNode() {
		all = slices.DeleteFunc(all, func(section infoSection[*Session]) bool {
			return slices.Contains([]string{"Memory", "Persistence", "Keyspace"}, section.Name)
		})
	}
	if s.opts.Cluster != nil && (s.opts.Cluster.View() != nil || !s.hasNode()) {
		all = append(all, infoSection[*Session]{Name: "Forwarding", Write: server(infoForwarding)})
	}
	return all
}

func handleInfo(s *respSession, _ *command.Spec, args [][]byte) {
	if s.srv.engine != nil {
		s.depend(s.srv.local.Partitions.Latest()) // it counts keys
	}
	writeInfo(&s.w, args, s.Session, infoSections(s.srv))
}

func infoServer(client *Session, b *infoText) {
	s := client.srv
	nodeID, clusterID := s.identity()
	b.Field("redis_version", redisVersion)
	b.Field("redis_mode", client.redisMode())
	b.Field("vegadb_version", s.opts.Version)
	b.Field("vegadb_role", s.role())
	b.Field("os", runtime.GOOS)
	b.Field("arch_bits", 32<<(^uint(0)>>63))
	b.Field("go_version", runtime.Version())
	b.Field("process_id", os.Getpid())
	b.Field("process_supervised", "no")
	b.Field("run_id", nodeID)
	b.Field("cluster_id", clusterID)
	b.Field("tcp_port", s.addr.Port())
	b.Field("uptime_in_seconds", int64(s.uptime().Seconds()))
	b.Field("uptime_in_days", int64(s.uptime().Hours()/24))
	b.Field("server_time_usec", s.opts.Clock().UnixMicro())
	b.Field("io_threads_active", 0)
	b.Field("data_dir", s.live.Current().DataDir)
}

func infoClients(s *Server, b *infoText) {
	st := s.Stats()
	connected := int64(0)
	for _, n := range st.Connections {
		connected += n
	}
	b.Field("connected_clients", connected)
	b.Field("maxclients", s.live.Current().MaxConnections)
	for _, p := range []metrics.Protocol{metrics.ProtocolRESP, metrics.ProtocolNative, metrics.ProtocolUnknown} {
		b.Field("clients_"+p.String(), st.Connections[p.String()])
	}
	b.Field("blocked_clients", s.blocked())
	b.Field("tracking_clients", s.hub.TrackingClients())
	var keys, streams int
	if s.engine != nil {
		keys, streams = s.engine.AwaitedKeys(store.KindStream)
	}
	b.Field("total_blocking_keys", keys)
	b.Field("total_blocking_keys_on_nokey", streams) // their readers look again when the key is deleted
}

func infoMemory(s *Server, b *infoText) {
	st, m := s.local.Stats(), s.memoryFigures()
	b.Field("used_memory", st.UsedBytes)
	b.Field("used_memory_human", humanSize(st.UsedBytes))
	scripts, size := s.scripts.Cached()
	b.Field("used_memory_scripts", size)
	b.Field("number_of_cached_scripts", scripts)
	b.Field("used_memory_rss", m.resident)
	b.Field("used_memory_peak", max(m.peak, st.UsedBytes))
	b.Field("used_memory_overhead", m.heap)
	b.Field("used_memory_startup", 0)
	b.Field("used_memory_dataset", st.UsedBytes)
	b.Field("used_memory_go_heap", m.heap)
	b.Field("mem_clients_normal", s.buffers.Used())
	b.Field("mem_clients_slaves", 0)
	b.Field("mem_fragmentation_ratio", fmt.Sprintf("%.2f", float64(m.resident)/float64(max(st.UsedBytes+m.heap, 1))))
	b.Field("mem_fragmentation_bytes", m.resident-st.UsedBytes-m.heap)
	b.Field("lazyfree_pending_objects", 0)
	b.Field("active_defrag_running", 0)
	b.Field("maxmemory", st.LimitBytes)
	b.Field("maxmemory_human", humanSize(st.LimitBytes))
	b.Field("maxmemory_policy", s.live.Current().Eviction)
	b.Field("output_held", s.unsent.Load())
	b.Field("buffers_used", s.buffers.Used())
	b.Field("buffer_limit", s.buffers.Limit())
}

// humanSize formats bytes as Redis does in INFO: 512B, 64.45K, 19.95M.
func humanSize(n int64) string {
	if n < 1024 {
		return strconv.FormatInt(n, 10) + "B"
	}
	size, unit := float64(n)/1024, 0
	for ; size >= 1024 && unit < len("KMGTP")-1; unit++ {
		size /= 1024
	}
	return fmt.Sprintf("%.2f%c", size, "KMGTP"[unit])
}

func infoPersistence(s *Server, b *infoText) {
	st := s.local.Stats()
	b.Field("loading", BoolInt(!st.Ready))
	b.Field("durability", st.Durability)
	b.Field("rdb_changes_since_last_save", s.local.Snapshots.Unsaved())
	b.Field("rdb_bgsave_in_progress", BoolInt(st.Snapshot.Running))
	b.Field("rdb_last_save_time", s.lastSaveUnix())
	b.Field("rdb_last_bgsave_status", okOrErr(st.Snapshot.LastErr == ""))
	b.Field("rdb_last_bgsave_time_sec", int64(st.Snapshot.LastDuration.Seconds()))
	b.Field("rdb_current_bgsave_time_sec", -1)
	b.Field("aof_enabled", BoolInt(st.Durability != "in-memory"))
	b.Field("aof_rewrite_in_progress", 0)
	b.Field("aof_rewrite_scheduled", 0)
	b.Field("aof_last_rewrite_time_sec", -1)
	b.Field("aof_current_rewrite_time_sec", -1)
	b.Field("aof_last_bgrewrite_status", "ok")
	b.Field("aof_current_size", st.Log.DiskBytes)
	b.Field("aof_last_write_status", okOrErr(!st.Log.NoSpace))
	b.Field("log_segments", st.Log.Segments)
	b.Field("log_bytes_appended", st.Log.RecordBytes)
	b.Field("log_fsyncs", st.Log.Fsyncs)
}

func infoStats(s *Server, b *infoText) {
	st, n := s.Stats(), s.local.Stats()
	b.Field("total_connections_received", st.Accepted)
	b.Field("total_commands_processed", st.Calls)
	b.Field("instantaneous_ops_per_sec", s.rates.Calls.Load())
	b.Field("total_net_input_bytes", st.BytesIn)
	b.Field("total_net_output_bytes", st.BytesOut)
	b.Field("instantaneous_input_kbps", s.rates.KBIn.Load())
	b.Field("instantaneous_output_kbps", s.rates.KBOut.Load())
	b.Field("rejected_connections", st.Closed[metrics.ClosedTooMany.String()]+st.Closed[metrics.ClosedTooManyFromAddress.String()])
	b.Field("expired_keys", n.Expired)
	b.Field("evicted_keys", n.Evicted)
	b.Field("keyspace_hits", st.Hits)
	b.Field("keyspace_misses", st.Misses)
	b.Field("pubsub_channels", len(s.hub.Names(pubsub.Channel, nil)))
	b.Field("pubsub_patterns", s.hub.Patterns())
	b.Field("pubsubshard_channels", len(s.hub.Names(pubsub.Sharded, nil)))
	b.Field("latest_fork_usec", 0)
	b.Field("total_error_replies", errorsOf(st.Commands))
	b.Field("acl_access_denied_auth", st.AuthFailures)
	b.Field("writes_refused_over_memory_limit", n.Refused)
}

// infoReplication reports every node as a master, because each leads partitions or could do so.
func infoReplication(s *Server, b *infoText) {
	b.Field("role", "master")
	b.Field("connected_slaves", 0)
	b.Field("master_replid", s.myRedisID())
	b.Field("master_repl_offset", s.logOffset())
	b.Field("second_repl_offset", -1)
	b.Field("repl_backlog_active", 0)
	b.Field("repl_backlog_size", 0)
	c := s.local.Stats().Cluster
	if c == nil || !c.Clustered {
		return
	}
	b.Field("peers_connected", c.PeersConnected)
	b.Field("raft_groups_led", c.GroupsLed)
	b.Field("raft_groups_followed", c.GroupsFollowed)
	b.Field("raft_groups_leaderless", c.GroupsLeaderless)
	b.Field("raft_apply_lag_entries", c.ApplyLag)
	b.Field("raft_laggards", c.Laggards)
	b.Field("raft_log_memory_bytes", c.LogMemoryBytes)
}

func infoCPU(_ *Server, b *infoText) {
	user, system := metrics.CPUSeconds()
	b.Field("used_cpu_sys", fmt.Sprintf("%.6f", system))
	b.Field("used_cpu_user", fmt.Sprintf("%.6f", user))
}

func infoCommandStats(s *Server, b *infoText) {
	st := s.Stats()
	slices.SortFunc(st.Commands, func(x, y metrics.CommandStats) int { return strings.Compare(x.Name, y.Name) })
	for _, c := range st.Commands {
		b.CommandStats(strings.ToLower(c.Name), c.Calls, c.Errors, time.Duration(c.Seconds*1e9))
	}
}

func infoCluster(client *Session, b *infoText) {
	s := client.srv
	b.Field("cluster_enabled", BoolInt(client.clusterMode()))
	if !s.local.Clustered() {
		return
	}
	st := s.local.Stats()
	t, _ := s.local.Topology()
	b.Field("cluster_epoch", t.Epoch)
	b.Field("cluster_nodes", len(t.Nodes))
	b.Field("partitions", s.partitionCount())
	b.Field("partitions_led", st.Led)
	b.Field("partitions_held", st.Replicated)
	c := st.Cluster
	if c == nil {
		return
	}
	b.Field("cluster_nodes_down", c.NodesDown)
	b.Field("cluster_meta_leader", c.MetaLeader)
	b.Field("cluster_detached", c.Detached)
	b.Field("cluster_replicas_wanted", c.Replicas)
	b.Field("partitions_without_leader", c.Leaderless)
	b.Field("partitions_degraded", c.Degraded)
	b.Field("partitions_without_majority", c.Endangered)
	b.Field("partitions_moving", c.Moving)
	b.Field("sessions", c.Sessions)
}

func infoKeyspace(s *Server, b *infoText) {
	if s.engine == nil || !s.local.Ready() {
		return // the tables are being loaded
	}
	for db, n := range s.engine.Databases() {
		if n.Entries > 0 {
			b.Field(fmt.Sprintf("db%d", db), fmt.Sprintf("keys=%d,expires=%d,avg_ttl=0", n.Entries, n.Expiring))
		}
	}
}

func errorsOf(commands []metrics.CommandStats) (n uint64) {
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

// infoText is the text of INFO and similar commands: lines of name:value.
type infoText struct{ strings.Builder }

// Field adds a line.
func (b *infoText) Field(name string, value any) { fmt.Fprintf(b, "%s:%v\r\n", name, value) }

// Flag adds a line with 1 or 0.
func (b *infoText) Flag(name string, value bool) { b.Field(name, BoolInt(value)) }

// CommandStats adds the line of one command. spent is the sum of all calls.
func (b *infoText) CommandStats(name string, calls, errors uint64, spent time.Duration) {
	usec := float64(spent) / float64(time.Microsecond)
	b.Field("cmdstat_"+name, fmt.Sprintf("calls=%d,usec=%.0f,usec_per_call=%.2f,rejected_calls=0,failed_calls=%d",
		calls, usec, usec/float64(max(calls, 1)), errors))
}

// BoolInt returns 1 for true and 0 for false.
func BoolInt(v bool) int {
	if v {
		return 1
	}
	return 0
}

// infoSection is one section in the INFO of a T.
type infoSection[T any] struct {
	Name  string
	Write func(of T, b *infoText) // without the heading
	Extra bool                    // only shown if requested by name, or with "all" or "everything"
}

// writeInfo answers INFO [section …].
func writeInfo[T any](w *resp.Writer, args [][]byte, of T, sections []infoSection[T]) {
	wanted := map[string]bool{}
	for _, arg := range args[1:] {
		wanted[strings.ToLower(string(arg))] = true
	}
	all := wanted["all"] || wanted["everything"]
	usual := len(wanted) == 0 || wanted["default"]
	var b infoText
	for _, section := range sections {
		if !all && !wanted[strings.ToLower(section.Name)] && (!usual || section.Extra) {
			continue
		}
		if b.Len() > 0 {
			b.WriteString("\r\n")
		}
		fmt.Fprintf(&b, "# %s\r\n", section.Name)
		section.Write(of, &b)
	}
	w.Verbatim("txt", b.String())
}

// infoForwarding adds information about forwarded requests and the cluster.
func infoForwarding(s *Server, b *infoText) {
	st := s.opts.Cluster.Stats()
	b.Field("requests_forwarded", st.Total)
	b.Field("commands_cut_by_partition", st.Cut)
	b.Field("reads_answered_together", st.Together)
	b.Field("crossslot_refusals", st.CrossSlot)
	b.Flag("cluster_reached", s.opts.Cluster.Err() == nil)
	v := s.opts.Cluster.View()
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
