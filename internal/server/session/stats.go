package session

import "github.com/prakashpandey/vegadb/internal/server/metrics"

// Stats returns a snapshot of the server's statistics. It combines the command and connection
// counters with the current memory use and, if this process stores data, with figures from the
// engine that executes the commands. Engine is nil in a router, which only forwards requests.
func (s *Shared) Stats() metrics.Stats {
	st := s.Counters.Stats()
	st.Addr = s.Addr.Load().String()
	st.BudgetBytes, st.FootprintBytes = s.Budget.Report()
	st.OutputBytes = s.Unsent.Load()
	st.Blocked = s.CountBlocked()
	st.PubSubFailing = s.Bus.Failing()
	if s.Engine != nil {
		st.Watching, st.ChangesSent, st.Compacted = s.Engine.FeedStats()
		st.Undone = s.Engine.UndoneAttempts()
		st.Indexes = s.Engine.SearchIndexes()
	}
	// s.InFlight counts every request that has no reply yet. Blocked commands, such as BLPOP, and
	// watches, which stream key changes to a client, stay pending by design, so they are not
	// reported as work in progress.
	st.InFlight = s.InFlight.Load() - st.Blocked - st.Watching
	st.SlowCommands = s.SlowLog.Count()
	return st
}

// CountBlocked returns the number of clients that are blocked waiting for keys. RESP clients wait
// in their connections and are counted in s.BlockedClients, while clients of the native binary
// protocol wait in the engine.
func (s *Shared) CountBlocked() int64 {
	if s.Engine == nil {
		return s.BlockedClients.Load()
	}
	return s.BlockedClients.Load() + s.Engine.AwaitingClients()
}
