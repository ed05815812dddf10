package redis

import (
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/protocol/stats"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// monitoringHandlers returns the handlers for ROLE, WAIT, WAITAOF, LATENCY and MEMORY PURGE.
func monitoringHandlers() map[string]handler {
	return map[string]handler{
		"role":              handleRole,
		"wait":              handleWait,
		"waitaof":           handleWaitAOF,
		"latency|latest":    handleLatencyLatest,
		"latency|history":   handleLatencyHistory,
		"latency|reset":     handleLatencyReset,
		"latency|histogram": handleLatencyHistogram,
		"latency|doctor":    handleLatencyDoctor,
		"memory|purge":      handleMemoryPurge,
	}
}

// replicationRole returns "master", unless this node is part of a standby cluster. It then returns
// replica, which is the word that the caller's reply uses for that role.
func (s *Service) replicationRole(replica string) string {
	if s.process.IsStandby() {
		return replica
	}
	return "master"
}

func handleRole(s *frontEnd, _ call) {
	if s.shared.IsStandby() { // only the standby's follower knows the source address and link state
		s.out.List("slave", "", 0, "unknown", s.service.logOffset())
		return
	}
	s.out.List("master", s.service.logOffset(), []string{})
}

// logOffset returns the value that ROLE and INFO report as the replication offset. It is the total
// number of bytes appended to the log, so it grows with every write.
func (s *Service) logOffset() int64 { return int64(s.process.Local.Stats().Log.RecordBytes) }

// latencyEvent is the only event type that LATENCY reports. VegaDB has no separate latency monitor,
// so the LATENCY subcommands report the entries of the slow log as events of this type.
const latencyEvent = "command"

func durationMs(c metrics.LoggedCommand) int64 { return int64(c.Seconds * 1000) }

// latencies returns the slow commands since the last LATENCY RESET, oldest first.
func (s *Service) latencies() []metrics.LoggedCommand {
	since := s.stats.SlowLog.LatencyResetID.Load()
	all := slices.DeleteFunc(s.stats.SlowLog.Commands(), func(c metrics.LoggedCommand) bool { return c.ID <= since })
	slices.Reverse(all)
	return all
}

// maxLatencyMs returns the duration of the slowest command, in milliseconds.
func maxLatencyMs(all []metrics.LoggedCommand) (ms int64) {
	for _, c := range all {
		ms = max(ms, durationMs(c))
	}
	return ms
}

func handleLatencyLatest(s *frontEnd, _ call) {
	all := s.service.latencies()
	if len(all) == 0 {
		s.out.Array(0)
		return
	}
	last := all[len(all)-1]
	s.out.Array(1)
	s.out.List(latencyEvent, last.At/1000, durationMs(last), maxLatencyMs(all))
}

func handleLatencyHistory(s *frontEnd, cmd call) {
	var all []metrics.LoggedCommand
	if string(cmd.args[2]) == latencyEvent {
		all = s.service.latencies()
	}
	s.out.Array(len(all))
	for _, c := range all {
		s.out.List(c.At/1000, durationMs(c))
	}
}

// handleLatencyReset executes LATENCY RESET. It hides the current slow log entries from LATENCY
// without removing them from SLOWLOG, and replies with the number of event types that were reset.
func handleLatencyReset(s *frontEnd, cmd call) {
	// Without arguments, LATENCY RESET applies to all event types.
	named := len(cmd.args) == 2 || slices.Contains(resp.Words(cmd.args[2:]), latencyEvent)
	all := s.service.latencies()
	if !named || len(all) == 0 {
		s.out.Int(0)
		return
	}
	s.shared.Stats.SlowLog.LatencyResetID.Store(all[len(all)-1].ID)
	s.out.Int(1)
}

func handleLatencyDoctor(s *frontEnd, _ call) {
	all := s.service.latencies()
	if len(all) == 0 {
		s.out.Verbatim("txt", "No command has taken 100 ms or more.")
		return
	}
	last := &all[len(all)-1]
	s.out.Verbatim("txt", fmt.Sprintf(
		"Commands that took 100 ms or more: %d. The longest took %d ms. The most recent was %s at %s. "+
			"Check SLOWLOG GET and the log's fsync metrics, and see docs/monitoring.md.",
		len(all), maxLatencyMs(all), last.Command, time.UnixMilli(last.At).UTC().Format(time.RFC3339)))
}

func handleLatencyHistogram(s *frontEnd, cmd call) {
	names := resp.Words(cmd.args[2:])
	var all []stats.Command
	for _, c := range s.shared.Stats.Snapshot().Commands {
		// A subcommand such as "client|list" is also selected by its parent's name.
		container, _, _ := strings.Cut(c.Name, "|")
		matches := func(name string) bool {
			return strings.EqualFold(name, c.Name) || strings.EqualFold(name, container)
		}
		selected := len(names) == 0 || slices.ContainsFunc(names, matches)
		if selected && c.Calls > 0 && !strings.HasPrefix(c.Name, "native.") {
			all = append(all, c)
		}
	}
	s.out.Map(len(all))
	for _, c := range all {
		s.out.BulkString(c.Name)
		s.out.Pairs("calls", c.Calls, "histogram_usec", func() { writeHistogram(s.out, c.Latency.Counts) })
	}
}

// writeHistogram writes a cumulative histogram as pairs of a bucket's upper bound, in microseconds,
// and the number of calls up to that bound. Empty buckets are omitted. The last bucket is
// unbounded, but is reported with four times the previous bound.
func writeHistogram(w *resp.Writer, buckets []uint64) {
	var pairs []any
	limit := 1
	var sum uint64
	for _, n := range buckets {
		sum += n
		if n > 0 {
			pairs = append(pairs, limit, sum)
		}
		limit *= 4
	}
	w.Pairs(pairs...)
}

func replyMemoryStats(s *Service, w *resp.Writer, _ statelessCall) {
	all := s.process.Local.Stats()
	m := s.memoryUsage()
	st := all.Memory
	w.Pairs(
		"peak.allocated", m.peak,
		"total.allocated", st.UsedBytes+m.heap,
		"startup.allocated", 0,
		"replication.backlog", 0,
		"clients.slaves", 0,
		"clients.normal", s.process.Buffers.Used(),
		"cluster.links", 0,
		"aof.buffer", 0,
		"overhead.total", m.heap,
		"keys.count", all.Node.Keys,
		"keys.bytes-per-key", st.UsedBytes/max(all.Node.Keys, 1),
		"dataset.bytes", st.UsedBytes,
		"allocator.allocated", st.UsedBytes+m.heap,
		"allocator.resident", m.resident,
	)
}

func replyMemoryDoctor(s *Service, w *resp.Writer, _ statelessCall) {
	st := s.process.Local.Stats().Memory
	text := fmt.Sprintf("The data uses %d bytes", st.UsedBytes)
	switch {
	case st.LimitBytes == 0:
		text += ", and there is no limit: set memory-limit so that the operating system does not kill the server."
	case st.UsedBytes > st.LimitBytes/10*9:
		text += ", more than 90 % of memory-limit: delete data, let it expire, or add memory or nodes."
	default:
		text += fmt.Sprintf(" of the %d that memory-limit allows. No action is needed.", st.LimitBytes)
	}
	w.Verbatim("txt", text)
}

// handleMemoryPurge executes MEMORY PURGE in the background. It compacts a node's data and returns
// free Go heap memory to the operating system.
func handleMemoryPurge(s *frontEnd, cmd call) {
	s.async(cmd.spec, func(_ context.Context, w *resp.Writer) error {
		if s.shared.HasNode() {
			s.shared.Local.Memory.Compact()
		}
		debug.FreeOSMemory()
		w.OK()
		return nil
	}, nil)
}
