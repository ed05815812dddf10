package reporting

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	sampleInterval = time.Second
	// samplesToChange is the number of consecutive samples that must agree before a condition turns
	// on or off.
	samplesToChange = 3
)

// FrontEnd exposes the causes of rejected writes that only the client-facing server knows about.
type FrontEnd struct {
	Paused           func() bool // reports whether CLIENT PAUSE is in effect
	BufferRejections *atomic.Uint64
}

// writeMonitor determines why a node is rejecting writes, ignoring brief episodes. The status
// report, the statistics and the log all use its result, so a new cause only has to be added to the
// causes method.
type writeMonitor struct {
	*Collector
	front FrontEnd

	mu                                 sync.Mutex           // guards the fields below
	conditions                         map[string]condition // keyed by cause
	memoryRejections, bufferRejections counter
}

// condition is a debounced boolean. It changes only after samplesToChange consecutive samples
// disagree with it.
type condition struct {
	active bool
	streak int // number of consecutive samples that differ from active
}

// sample records one observation and reports whether it changed the condition.
func (c *condition) sample(active bool) (changed bool) {
	c.streak++
	if active == c.active {
		c.streak = 0
	}
	if c.streak < samplesToChange {
		return false
	}
	*c = condition{active: active}
	return true
}

// counter tracks whether a count increased between the last two samples.
type counter struct {
	last      uint64
	increased bool
}

func (c *counter) sample(count uint64) { *c = counter{last: count, increased: count > c.last} }

// WatchWrites logs whenever the node starts or stops rejecting writes, and runs until ctx is
// canceled. The node must be ready.
func (c *Collector) WatchWrites(ctx context.Context, front FrontEnd, logger *slog.Logger) {
	m := &writeMonitor{Collector: c, front: front, conditions: map[string]condition{}}
	c.writes.Store(m)
	defer c.writes.Store(nil)
	limiter := c.Partitions.Limiter
	// A lowered memory limit is tracked separately because it does not necessarily reject writes. A
	// cache just evicts more keys.
	var lowered condition
	for timeutil.Sleep(ctx, sampleInterval) {
		for cause, why := range m.sample() {
			if why != "" {
				logger.Warn("this node is rejecting writes", "cause", cause, "why", why)
			} else {
				logger.Info("this node is no longer rejecting writes for this cause", "cause", cause)
			}
		}
		if changed := lowered.sample(limiter.Lowered()); changed && lowered.active {
			logger.Warn("the memory limit was lowered, because the container is short of memory",
				"limitBytes", limiter.Usage.Limit(), "do", "give the container more memory")
		} else if changed {
			logger.Info("the memory limit was restored", "limitBytes", limiter.Usage.Limit())
		}
	}
}

// sample takes a sample and returns the causes whose state changed. A cause that has started maps
// to its description, and a cause that has cleared maps to "".
func (m *writeMonitor) sample() map[string]string {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.memoryRejections.sample(m.Partitions.Limiter.Rejected.Load())
	m.bufferRejections.sample(m.front.BufferRejections.Load())
	current := m.causes()
	for cause := range current {
		if _, known := m.conditions[cause]; !known {
			m.conditions[cause] = condition{}
		}
	}
	changes := map[string]string{}
	for cause, c := range m.conditions {
		if c.sample(current[cause] != "") {
			changes[cause] = current[cause]
		}
		m.conditions[cause] = c
	}
	return changes
}

// writeRejections returns the value for wire.NodeStatus.RejectsWrites. A cause that has just been
// fixed is omitted immediately, even before WatchWrites logs that it has cleared.
func (c *Collector) writeRejections() map[string]string {
	m := c.writes.Load()
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	current := m.causes()
	maps.DeleteFunc(current, func(cause, _ string) bool { return !m.conditions[cause].active })
	return current
}

// causes returns the reasons why writes are currently being rejected, each with advice for the
// operator. It never blocks on the disk or on a partition.
func (m *writeMonitor) causes() map[string]string {
	found := map[string]string{}
	set := m.Partitions
	// Writes may be rejected because of another node's memory. Blame this node only if its own
	// memory is exhausted or no peer is full.
	switch peer := set.Limiter.FullPeer(); {
	case set.Limiter.Exhausted(), peer == "" && m.memoryRejections.increased:
		found[wire.CauseMemory] = set.Limiter.Explain()
	case peer != "":
		found[wire.CausePeerMemory] = fmt.Sprintf(
			"node %s is out of memory: raise its memory-limit, or delete keys", peer)
	}
	if m.diskIsFull() {
		found[wire.CauseDiskFull] = "the disk is full: free up space on the disk that holds data-dir, or enlarge it"
	}
	if m.Log != nil && m.Log.BlockedFor() > sampleInterval {
		found[wire.CauseDiskStalled] = "the disk is not responding: check the device, and what else is using it"
	}
	if set.Clustered() && set.Own.AddressClaimed.Load() {
		found[wire.CauseAddress] = partition.ErrAddressClaimed.Error()
	}
	if set.Clustered() && m.quorumLost() {
		found[wire.CauseQuorum] = "a partition has no reachable leader, or fewer voters than min-replicas: " +
			"start the missing nodes, and check the network"
	}
	for _, p := range set.Present() {
		// Report backpressure only if there is no other cause, because it is probably a consequence
		// of that cause.
		if err := p.Backpressure(); err != nil && len(found) == 0 {
			found[wire.CauseBackpressure] = err.Error()
		}
	}
	if m.bufferRejections.increased {
		found[wire.CauseBuffers] = "clients have used up buffer-limit: raise the limit, or find those " +
			"clients with CLIENT LIST"
	}
	if m.front.Paused() {
		found[wire.CausePause] = "CLIENT PAUSE is in effect: wait until it ends, or send CLIENT UNPAUSE"
	}
	return found
}

func (m *writeMonitor) diskIsFull() bool {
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
func (m *writeMonitor) quorumLost() bool {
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
