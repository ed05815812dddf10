package peers

import (
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// A probe proves that this node reaches a working leader. It starts on this node's Raft loop, travels to the
// leader of some group, passes a read barrier there, and returns. So it fails if a loop hangs, if the network
// is cut in either direction, or if the leader has no majority. See docs/decisions/0123.
//
// FrameProbe and its answer FrameProof have the same body:
//
//	group u32 | the boot number of the probing process u64 | its States.NowMs at the start u64
const (
	probeBytes = 20
	// probeEveryMs is the age at which a proof is renewed, with one probe. Until that succeeds, a round of
	// up to probesPerRetry probes follows every probeRetryMs.
	probeEveryMs   = 1000
	probeRetryMs   = 250
	probesPerRetry = 32
)

// prober keeps the proof of a node up to date.
type prober struct {
	*Gossip
	provenAt atomic.Int64 // States.NowMs at the start of the newest successful probe; 0: none

	// Used by the loop.
	probedAt int64  // States.NowMs of the last round
	next     uint32 // the group with which the next retry starts
}

// ProofAge returns how long ago this node has last reached a working leader. If it never has, the age counts
// from Begin, and proven is false.
func (g *Gossip) ProofAge() (age time.Duration, proven bool) {
	if g.NoProbes {
		return 0, true
	}
	at := g.prober.provenAt.Load()
	return time.Duration(g.states.NowMs()-max(at, g.beganMs)) * time.Millisecond, at != 0
}

// maintain starts the probes that are due. On the loop.
func (p *prober) maintain() {
	view := p.Network.meta.View()
	if p.NoProbes || view == nil {
		return
	}
	now := p.states.NowMs()
	provenAt := p.provenAt.Load()
	if now-provenAt < probeEveryMs || now-p.probedAt < probeRetryMs {
		return
	}
	isRetry := p.probedAt > provenAt
	p.probedAt = now
	if !isRetry && p.probe(p.nearestGroup()) {
		return
	}
	groups := uint32(min(len(view.Placements)+1, len(p.Leaders.byGroup)))
	for tried, sent := uint32(0), 0; tried < groups && sent < probesPerRetry; tried++ {
		if p.probe(p.next % groups) {
			sent++
		}
		p.next++
	}
}

// nearestGroup returns the group whose probe costs least: one that this node leads, or else one whose leader
// it is connected to anyway. The meta group is the last choice, because all nodes share its leader.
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

// probe starts a probe of a group. It returns false if no leader could answer. On the loop.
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
	return p.Loop.Host().Read(group, onSuccess(func() { p.recordProof(startedAt) }))
}

// receiveProbe answers a probe if a majority confirms that this node leads the group.
func (p *prober) receiveProbe(from ring.NodeID, b []byte) {
	if len(b) != probeBytes {
		return
	}
	group := le.Uint32(b)
	if group >= uint32(len(p.Leaders.byGroup)) || !p.Leaders.IsSelf(group) {
		return
	}
	proof := append([]byte{FrameProof}, b...)
	p.Loop.Read(raftgroup.Read{Group: group, Waiter: onSuccess(func() { p.Network.SendUrgent(from, proof) })})
}

func (p *prober) receiveProof(_ ring.NodeID, b []byte) {
	if len(b) == probeBytes && le.Uint64(b[4:]) == p.Network.self.Boot {
		startedAt := int64(le.Uint64(b[12:]))
		p.Loop.Do(func() { p.recordProof(startedAt) })
	}
}

// recordProof records a successful probe. On the loop.
func (p *prober) recordProof(startedAt int64) { p.provenAt.Store(max(p.provenAt.Load(), startedAt)) }

// onSuccess is a raftgroup.Waiter that ignores a failure.
type onSuccess func()

func (f onSuccess) Done()      { f() }
func (onSuccess) Failed(error) {}
