package session

import (
	"net/netip"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/server/metrics"
)

const (
	// manyConnectionsPercent is the share of the limit from which the open connections are reported.
	manyConnectionsPercent = 90
	// rejectionsQuietTime is how long a rejected connection is reported, so that an operator sees the
	// finding even if the clients retry only every few seconds.
	rejectionsQuietTime = 10 * time.Second
)

// Probe returns a probe that reports rejected connections, and warns before that happens.
func (cs *Connections) Probe() health.Probe {
	var overall, perAddress health.Events
	return func(sample *health.Sample) {
		c := cs.process.Live.Current()
		open := cs.clients()
		limit := cs.MaxConnections(c)
		cause := "max-connections"
		if limit < c.MaxConnections {
			cause = "the limit on open files"
		}
		recent := func(e *health.Events, reason metrics.CloseReason) uint64 {
			return e.Recent(cs.stats.Counters.Closed[reason].Load(), sample.Now, rejectionsQuietTime)
		}
		switch rejected := recent(&overall, metrics.ClosedTooMany); {
		case rejected > 0 && open < limit && !cs.connectionsFit():
			sample.Raise(health.ConnectionsRejected, "has rejected connections (%d lately) because its %d "+
				"connections have used up buffer-limit", rejected, open).Measured(float64(rejected), "connections")
		case rejected > 0 && open < limit:
			sample.Raise(health.ConnectionsRejected, "rejected connections a moment ago (%d), but is below its "+
				"limit now: %d are open, and %s allows %d", rejected, open, cause, limit).
				Measured(float64(rejected), "connections")
		case rejected > 0:
			sample.Raise(health.ConnectionsRejected, "has rejected connections (%d lately) because it has too "+
				"many: %d are open, and %s allows %d", rejected, open, cause, limit).
				Measured(float64(rejected), "connections")
		case limit > 0 && open*100 >= limit*manyConnectionsPercent:
			sample.Raise(health.ConnectionsLow, "has few connections left: %d are open, and %s allows %d",
				open, cause, limit).Measured(float64(open), "connections")
		}
		if rejected := recent(&perAddress, metrics.ClosedTooManyFromAddress); rejected > 0 {
			f := sample.Raise(health.ConnectionsRejected, "has rejected connections (%d lately) from an address "+
				"that had reached max-connections-per-address", rejected)
			f.Measured(float64(rejected), "connections").Subject = "per-address"
		}
	}
}

// clients returns the number of connections that count against max-connections.
func (d *registry) clients() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.open) - d.perAddress[netip.Addr{}]
}
