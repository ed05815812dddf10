package server

import (
	"fmt"
	"maps"
	"runtime"
	"slices"

	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// Stats returns the server's statistics.
func (s *Server) Stats() metrics.Stats {
	st := s.stats.Stats()
	st.Addr = s.addr.String()
	st.OutputHeld = s.unsent.Load()
	st.Blocked = s.blocked()
	if s.engine != nil {
		st.Watching, st.ChangesSent, st.Compacted = s.engine.FeedStats()
	}
	st.InFlight = s.inFlight.Load() - st.Blocked - st.Watching
	st.Slow = s.slow.Count()
	return st
}

// SlowCommands returns the last slow commands, the newest first.
func (s *Server) SlowCommands() []metrics.SlowCommand { return s.slow.Commands() }

// HotKeys returns the keys that clients use most; see metrics.HotKeys.Top.
func (s *Server) HotKeys() []metrics.HotKey { return s.hot.Top(s.nowMs()) }

// memoryFigures describe the memory of the process, in bytes.
type memoryFigures struct {
	heap     int64 // the Go heap: connections, buffers, indexes
	resident int64 // in physical memory
	peak     int64 // the most that was resident
}

func (s *Server) memoryFigures() memoryFigures {
	var rt runtime.MemStats
	runtime.ReadMemStats(&rt)
	m := memoryFigures{heap: int64(rt.HeapAlloc)}
	m.resident = max(metrics.ResidentBytes(), s.local.Stats().UsedBytes)
	m.peak = max(metrics.PeakBytes(), m.resident)
	return m
}

func infoErrorStats(s *Server, b *infoText) {
	counts := s.stats.ErrorCodes.Counts()
	for _, code := range slices.Sorted(maps.Keys(counts)) {
		b.Field("errorstat_"+code, fmt.Sprint("count=", counts[code]))
	}
}

// blocked returns the number of clients that wait for keys.
func (s *Server) blocked() int64 {
	if s.engine == nil {
		return s.blockedClients.Load()
	}
	return s.blockedClients.Load() + s.engine.AwaitingClients()
}
