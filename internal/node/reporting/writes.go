package reporting

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/health"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// FrontEnd exposes the causes of rejected writes that only the client-facing server knows about.
type FrontEnd struct {
	Paused           func() bool // reports whether CLIENT PAUSE is in effect
	BufferRejections *atomic.Uint64
}

// writeProbe determines why a node is rejecting writes.
type writeProbe struct {
	*Collector
	front FrontEnd

	memoryRejections, bufferRejections health.Events
}

// WriteProbe returns the probe that reports why the node rejects writes. The node must be ready.
func (c *Collector) WriteProbe(front FrontEnd) health.Probe {
	return (&writeProbe{Collector: c, front: front}).sample
}

// WriteRejections returns the value for wire.NodeStatus.RejectsWrites.
func WriteRejections(r *health.Report) map[string]string {
	causes := map[string]string{}
	for _, f := range r.Findings {
		if cause := f.Check().WriteCause; cause != "" {
			_, causes[cause], _ = strings.Cut(f.Summary, health.RejectsWritesText)
		}
	}
	return causes
}

// sample never blocks on the disk or on a partition.
func (m *writeProbe) sample(s *health.Sample) {
	explained := false
	raise := func(code health.Code, why string) *health.Finding {
		explained = true
		return s.Raise(code, "%s%s", health.RejectsWritesText, why)
	}
	set := m.Partitions
	limiter := set.Limiter
	lacksMemory := m.memoryRejections.Recent(limiter.Rejected.Load(), s.Now, health.Interval) > 0
	// Writes may be rejected because of another node's memory. Blame this node only if its own
	// memory is exhausted or no peer is full.
	switch peer := limiter.FullPeer(); {
	case limiter.Exhausted(), peer == "" && lacksMemory:
		raise(health.MemoryFull, limiter.Explain()).Measured(float64(limiter.Usage.Data()), "bytes")
	case peer != "":
		raise(health.PeerMemoryFull, "node "+peer+" is out of memory")
	}
	if m.diskIsFull() {
		raise(health.DiskFull, "the disk is full")
	}
	if m.Log != nil && m.Log.BlockedFor() > health.Interval {
		raise(health.DiskStalled, "the disk is not responding").Measured(m.Log.BlockedFor().Seconds(), "seconds")
	}
	if set.Clustered() && set.Own.AddressClaimed.Load() {
		raise(health.AddressClaimed, "another cluster expects one of its members at this node's peer address")
	}
	if set.Clustered() && m.quorumLost() {
		raise(health.NoQuorum, "a partition has no reachable leader, or fewer voters than min-replicas")
	}
	for _, p := range set.Present() {
		// Report backpressure only if there is no other cause, because it is probably a consequence
		// of that cause.
		if err := p.Backpressure(); err != nil && !explained {
			raise(health.WriteBacklog, err.Error())
		}
	}
	if m.bufferRejections.Recent(m.front.BufferRejections.Load(), s.Now, health.Interval) > 0 {
		raise(health.BuffersFull, "clients have used up buffer-limit")
	}
	if m.front.Paused() {
		raise(health.WritesPaused, "CLIENT PAUSE is in effect")
	}
	// A lowered limit does not necessarily reject writes. A cache just evicts more keys.
	if limit := limiter.Usage.Limit(); limiter.Lowered() {
		s.Raise(health.MemoryLimitLowered, "has lowered its memory limit to %d MiB, because its container is "+
			"short of memory", limit>>20).Measured(float64(limit), "bytes")
	}
}

func (m *writeProbe) diskIsFull() bool {
	if m.Partitions.Clustered() {
		return m.Partitions.Own.HasFlag(peers.DiskFull)
	}
	if m.Log == nil {
		return false
	}
	// NoSpace alone is not enough, because the current log segment continues to accept writes for a
	// while.
	return m.Log.Stats().NoSpace && m.Partitions.Writer.RejectedNoSpace.Load() > 0
}

// quorumLost reports whether any partition has no leader or too few voters. It returns false while
// a new cluster is forming, because such a cluster is expected to wait for its nodes.
func (m *writeProbe) quorumLost() bool {
	if view := m.Cluster.Meta.View(); view == nil || view.Forming() > 0 {
		return false
	}
	topology, _ := m.Cluster.Topology.Topology()
	for _, p := range topology.Partitions {
		if p.Leader == wire.NoLeader {
			return true
		}
	}
	return slices.ContainsFunc(m.Partitions.Present(), (*partition.Partition).HasTooFewVoters)
}
