package proxy

import (
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// Stats holds counters for the requests that this process has forwarded to the partition leaders.
// Total counts all of them. Divided counts the batch requests that had to be split into one request
// per partition. Failed counts the errors, keyed by the name of their protocol status.
//
// The struct tags give each counter's JSON name, metric name and help text.
type Stats struct {
	Total   uint64 `json:"total" metric:"forwards_total" help:"Requests sent to the cluster."`
	Divided uint64 `json:"cut_total" metric:"commands_cut_total" help:"Requests divided by partition."`

	Failed map[string]uint64 `json:"failed_total" metric:"forward_failures_total status" help:"Failed requests."`
}

// statusCount is greater than every status defined in package wire.
const statusCount = 128

// counters holds the live values behind Stats. It is safe for concurrent use.
type counters struct {
	forwarded, divided atomic.Uint64
	failures           [statusCount]atomic.Uint64 // indexed by status; only errors are counted
}

// countForwarded counts a request that ended with status s. Statuses below wire.InvalidArgument are
// not failures, and an unknown status is counted as wire.Internal.
func (c *counters) countForwarded(s wire.Status) {
	c.forwarded.Add(1)
	if s < wire.InvalidArgument {
		return
	}
	if s >= statusCount {
		s = wire.Internal
	}
	c.failures[s].Add(1)
}

// Stats returns a snapshot of the counters.
func (c *Cluster) Stats() Stats {
	s := Stats{
		Total:   c.stats.forwarded.Load(),
		Divided: c.stats.divided.Load(),
		Failed:  map[string]uint64{},
	}
	for status := range c.stats.failures {
		if n := c.stats.failures[status].Load(); n > 0 {
			s.Failed[wire.Status(status).Name()] = n
		}
	}
	return s
}
