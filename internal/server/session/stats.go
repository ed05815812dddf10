package session

import "github.com/prakashpandey/vegadb/internal/server/metrics"

// Stats returns the server's statistics.
func (s *Shared) Stats() metrics.Stats {
	st := s.Counters.Stats()
	st.Addr = s.Addr.Load().String()
	st.BudgetBytes, st.FootprintBytes = s.Budget.Report()
	st.OutputBytes = s.Unsent.Load()
	st.Blocked = s.CountBlocked()
	if s.Engine != nil {
		st.Watching, st.ChangesSent, st.Compacted = s.Engine.FeedStats()
		st.Undone = s.Engine.UndoneAttempts()
		st.Indexes = s.Engine.SearchIndexes()
	}
	// Blocked commands and watches stay pending by design, so they are not reported as work in
	// progress.
	st.InFlight = s.InFlight.Load() - st.Blocked - st.Watching
	st.SlowCommands = s.SlowLog.Count()
	return st
}

// CountBlocked returns the number of clients that are blocked waiting for keys.
func (s *Shared) CountBlocked() int64 {
	if s.Engine == nil {
		return s.BlockedClients.Load()
	}
	return s.BlockedClients.Load() + s.Engine.AwaitingClients()
}
