package admin

import (
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

// ServerOf converts a server's statistics.
func ServerOf(st *metrics.Stats) Server {
	return Server{
		Connections:   st.Connections,
		Accepted:      st.Accepted,
		Closed:        st.Closed,
		ReceivedBytes: st.BytesIn,
		SentBytes:     st.BytesOut,
		OutputBytes:   st.OutputHeld,
		InFlight:      st.InFlight,
		Blocked:       st.Blocked,
		Watching:      st.Watching,
		ChangesSent:   st.ChangesSent,
		Compacted:     st.Compacted,
		AuthFailures:  st.AuthFailures,
		SlowCommands:  st.Slow,
		Hits:          st.Hits,
		Misses:        st.Misses,
	}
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
