package peers

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// A probe verifies that this node can reach a working leader of some Raft group. Group 0 is the
// meta group, and every other group is a partition of the data.
//
// A probe starts on this node's Raft loop, the goroutine that drives all of its groups, and travels
// to the leader in a one-way message (a frame). The leader treats it like a linearizable read: it
// acknowledges the probe only after a majority has confirmed that it still leads. A probe therefore
// fails if either node's loop is stuck, if the network is down in either direction, or if the
// leader has lost its majority. See docs/design/deployment.md.
//
// FrameProbe and its reply, FrameProbeAck, have the same body:
//
//	group u32 | prober's boot ID u64 | prober's States.NowMs when the probe started u64
//
// The boot ID is a random ID of the prober's process. Because the reply echoes the start time, the
// prober does not need to track outstanding probes.
const (
	probeBytes = 20
	// When the last successful probe is probeIntervalMs old, the node sends a single new probe.
	// Until a probe succeeds, it then retries every probeRetryMs with up to probesPerRetry probes
	// to different groups.
	probeIntervalMs = 1000
	probeRetryMs    = 250
	probesPerRetry  = 32
)

// prober periodically sends probes and records the most recent success.
type prober struct {
	*Gossip
	// succeededAt is the States.NowMs time at which the newest successful probe started, or 0 if no
	// probe has succeeded.
	succeededAt atomic.Int64

	// The following fields are accessed only by the Raft loop.
	probedAt int64  // States.NowMs when probes were last sent
	next     uint32 // the first group to probe in the next retry
}

// SinceLastProbe returns the time since this node last reached a working leader. If it never has,
// the time is measured from the call to Begin and the second result is false.
func (g *Gossip) SinceLastProbe() (age time.Duration, succeeded bool) {
	if g.NoProbes {
		return 0, true
	}
	at := g.prober.succeededAt.Load()
	return time.Duration(g.states.NowMs()-max(at, g.beganMs)) * time.Millisecond, at != 0
}

// maintain sends any probes that are due. It must run on the Raft loop.
func (p *prober) maintain() {
	view := p.Network.meta.View()
	if p.NoProbes || view == nil {
		return
	}
	now := p.states.NowMs()
	succeededAt := p.succeededAt.Load()
	if now-succeededAt < probeIntervalMs || now-p.probedAt < probeRetryMs {
		return
	}
	isRetry := p.probedAt > succeededAt
	p.probedAt = now
	if !isRetry && p.probe(p.nearestGroup()) {
		return
	}
	// The previous probe failed, or the nearest group has no leader. Try all groups in round-robin
	// order, counting the meta group in addition to the partitions.
	groups := uint32(min(len(view.Placements)+1, len(p.Leaders.byGroup)))
	for tried, sent := uint32(0), 0; tried < groups && sent < probesPerRetry; tried++ {
		if p.probe(p.next % groups) {
			sent++
		}
		p.next++
	}
}

// nearestGroup returns the group that is cheapest to probe: a group that this node leads or,
// failing that, a group with a local replica, since the node is already connected to its leader.
// The meta group is the last resort, because its leader would have to handle the probes of every
// node.
func (p *prober) nearestGroup() (nearest uint32) {
	leadsNearest := false
	p.Loop.Host().Groups(func(group uint32) {
		if leader, _ := p.Leaders.Get(group); !leader.IsZero() && !leadsNearest {
			nearest = group
			leadsNearest = leader == p.Leaders.self
		}
	})
	return nearest
}

// probe starts a probe of one group. It returns false if the group has no known leader that could
// respond. It must run on the Raft loop.
func (p *prober) probe(group uint32) bool {
	startedAt := p.probedAt
	leader, _ := p.Leaders.Get(group)
	isRemote := leader != p.Leaders.self
	if leader.IsZero() || (isRemote && p.states.Silent(leader)) {
		return false
	}
	if isRemote {
		frame := le.AppendUint32([]byte{FrameProbe}, group)
		frame = le.AppendUint64(frame, p.Network.self.Boot)
		frame = le.AppendUint64(frame, uint64(startedAt))
		return p.Network.SendUrgent(leader, frame)
	}
	return p.Loop.Host().Read(group, onSuccess(func() { p.recordSuccess(startedAt) }))
}

// receiveProbe acknowledges a probe once a majority has confirmed that this node leads the group.
func (p *prober) receiveProbe(from ring.NodeID, b []byte) {
	if len(b) != probeBytes {
		return
	}
	group := le.Uint32(b)
	if group >= uint32(len(p.Leaders.byGroup)) || !p.Leaders.IsSelf(group) {
		return
	}
	ack := append([]byte{FrameProbeAck}, b...)
	p.Loop.Read(raftgroup.Read{Group: group, Waiter: onSuccess(func() { p.Network.SendUrgent(from, ack) })})
}

// receiveAck records a successful probe. It ignores acknowledgments of probes that were sent before
// this node restarted.
func (p *prober) receiveAck(_ ring.NodeID, b []byte) {
	if len(b) == probeBytes && le.Uint64(b[4:]) == p.Network.self.Boot {
		startedAt := int64(le.Uint64(b[12:]))
		p.Loop.Do(func() { p.recordSuccess(startedAt) })
	}
}

// recordSuccess records that the probe sent at startedAt succeeded. It must run on the Raft loop.
func (p *prober) recordSuccess(startedAt int64) {
	p.succeededAt.Store(max(p.succeededAt.Load(), startedAt))
}

// onSuccess is a raftgroup.Waiter that calls the function on success and ignores failures.
type onSuccess func()

func (f onSuccess) Done()      { f() }
func (onSuccess) Failed(error) {}
