package peers

import (
	"bytes"
	"encoding/binary"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/monoclock"
	"github.com/prakashpandey/vegadb/internal/cluster/fitness"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

var le = binary.LittleEndian

// A leaders frame (FrameLeaders) is a one-way message that announces the sender's status flags
// (such as DiskFull), its peer address and the Raft groups that it leads. After the kind byte, its
// layout is:
//
//	flags u16 | sequence u64 | address length u8 | address | for each group led: group u32, term u64
//
// The sender's fitness.Standing follows, unless it is the zero value.
//
// The sender increments the sequence number whenever the content changes. This lets a receiver
// ignore an old frame that arrives through the relay after a newer one.
const (
	leadersAddrOffset = 11 // offset of the address
	// leaderBytes is the size of one (group, term) pair.
	leaderBytes = 12
)

// GossipConfig holds the dependencies and settings of a Gossip.
type GossipConfig struct {
	Network *Network
	Loop    *raftgroup.Loop
	Leaders *Leaders
	Own     *Own
	Clock   *monoclock.Clock
	// LargeFrom is the member count at which the cluster starts to use a relay. Zero selects the
	// default of 13.
	LargeFrom int
	// NoProbes disables probing (see probe.go), so the node assumes that it can always reach a
	// leader.
	NoProbes bool

	// LeadersChanged is called after every change to Leaders or to a node's fitness.Standing.
	// PeerOverMemory is called for every received frame in which the OverMemory flag is set. Neither
	// callback may block.
	LeadersChanged, PeerOverMemory func()
	// ClockOffset receives the result of each comparison of clocks. See Fitness.SetClockOffset.
	ClockOffset func(time.Duration)
}

// Gossip tells the peers about this node's flags and the groups it leads, and records the same
// information from them in States and Leaders. In a small cluster, nodes exchange this information
// directly. In a large one, it passes through the relay, which is the leader of the cluster's
// metadata group (see relay.go).
type Gossip struct {
	GossipConfig
	states *States
	relay  relayer
	links  links
	prober prober
	clocks clockChecker

	beganMs int64 // States.NowMs when Begin was called
	// knewLeader is set once any partition replica on this node has seen a leader since startup.
	knewLeader     atomic.Bool
	overdueScripts atomic.Int32

	// frame is the last leaders frame that this node broadcast, and sequence is its sequence
	// number. Only the Raft loop accesses them.
	frame    []byte
	sequence uint64
}

// NewGossip returns a Gossip and registers its frame handlers. It must be called before
// Network.Listen.
func NewGossip(c GossipConfig) *Gossip {
	n := c.Network
	g := &Gossip{GossipConfig: c, states: n.states}
	g.relay.Gossip = g
	g.prober.Gossip = g
	g.clocks.Gossip = g
	g.links.reports = map[ring.NodeID]linkReport{}
	n.HandleFrame(FrameLeaders, func(from ring.NodeID, b []byte) { g.receive(from, b) })
	n.HandleFrame(FrameReport, g.relay.receiveReport)
	n.HandleFrame(FrameUpdate, g.relay.receiveUpdate)
	n.HandleFrame(FrameUnreachable, g.receiveUnreachable)
	n.HandleFrame(FrameBrokenLink, g.receiveBrokenLink)
	n.HandleFrame(FrameProbe, g.prober.receiveProbe)
	n.HandleFrame(FrameProbeAck, g.prober.receiveAck)
	n.HandleFrame(FrameAskTime, g.clocks.receiveRequest)
	n.HandleFrame(FrameTime, g.clocks.receiveTime)
	n.gossip = g
	return g
}

// Maintain drives the relay, the probes and the comparison of clocks, and updates the ScriptOverdue
// flag. The Raft loop calls it on every iteration.
func (g *Gossip) Maintain() {
	g.relay.maintain()
	g.prober.maintain()
	g.clocks.maintain()
	g.SetFlag(ScriptOverdue, g.overdueScripts.Load() > 0)
}

// CountOverdueScripts adds delta to the number of scripts on this node that have run longer than
// busy-reply-threshold. Clients learn of such a script through a BUSY error. A client behind a
// proxy cannot know which node is running the script, so nodes report overdue scripts to each
// other.
//
// It may be called from any goroutine, and does nothing if g is nil.
func (g *Gossip) CountOverdueScripts(delta int32) {
	if g != nil {
		g.overdueScripts.Add(delta)
		g.Loop.Wake()
	}
}

// PeerHasOverdueScript reports whether another node is running a script that has exceeded
// busy-reply-threshold. g may be nil.
func (g *Gossip) PeerHasOverdueScript() bool {
	return g != nil && g.states.AnyHasFlag(ScriptOverdue)
}

// SetFlags replaces the bits of Own that are selected by mask with flags. If any bit changes, it
// notifies the peers and returns true. It must run on the Raft loop.
func (g *Gossip) SetFlags(mask, flags uint16) (changed bool) {
	before := uint16(g.Own.flags.Load())
	after := before&^mask | flags
	if after == before {
		return false
	}
	// Record the time if DiskFull has just been set.
	if after&^before&DiskFull != 0 {
		g.Own.DiskFullSince.Store(g.Loop.NowMs())
	}
	g.Own.flags.Store(uint32(after))
	g.Broadcast()
	return true
}

// SetFlag is like SetFlags, but sets or clears a single flag.
func (g *Gossip) SetFlag(flag uint16, on bool) (changed bool) {
	if on {
		return g.SetFlags(flag, flag)
	}
	return g.SetFlags(flag, 0)
}

// GroupChanged updates Leaders from the status of a local replica. It must run on the Raft loop.
func (g *Gossip) GroupChanged(st *raftgroup.Status) {
	// Group 0 is the meta group. All other groups are partitions.
	if st.Group > 0 && st.Leader != 0 {
		g.knewLeader.Store(true)
	}
	changed := false
	switch {
	case st.Leads:
		changed = g.Leaders.Set(st.Group, st.Term, g.Leaders.self)
		g.Broadcast()
	case st.Leader != 0 && !st.LeaderNode.IsZero():
		changed = g.Leaders.Set(st.Group, st.Term, st.LeaderNode)
	default:
		changed = g.Leaders.Clear(st.Group, st.Term)
	}
	if changed {
		g.LeadersChanged()
	}
}

// Begin records the time at which the node starts its Raft groups. It must be called before the
// node becomes ready.
func (g *Gossip) Begin() { g.beganMs = g.states.NowMs() }

// isolatedAfterMs is the time within which a node normally hears from a leader after it has loaded
// its data.
const isolatedAfterMs = 1000

// Isolated reports whether the node has loaded its data but has not found a leader for any
// partition since then. In that case its replicas contain only writes from before startup. g may be
// nil.
func (g *Gossip) Isolated() bool {
	return g != nil && g.Network.ready() && !g.knewLeader.Load() && g.states.NowMs()-g.beganMs > isolatedAfterMs
}

// Broadcast sends this node's flags and the groups it leads to all other members, either directly
// or through the relay. It must run on the Raft loop.
func (g *Gossip) Broadcast() {
	view := g.Network.meta.View()
	if view == nil {
		return
	}
	changed := !bytes.Equal(g.encode(), g.frame)
	if changed {
		g.sequence++
		g.frame = g.encode()
	}
	for _, m := range view.Members {
		if m.ID != g.Leaders.self && g.relay.sendsDirectly(m.ID, changed) {
			g.Network.SendUrgent(m.ID, g.frame)
		}
	}
	// A report carries the frame without its kind byte.
	g.relay.report(g.frame[1:])
	g.expirePresumptions(view)
}

// expirePresumptions reports a change of the topology when a peer is no longer presumed to be sick,
// because no message announces that.
func (g *Gossip) expirePresumptions(view *meta.State) {
	for _, m := range view.Members {
		if contact := g.states.contactWith(m.ID); contact != nil && contact.wasSick && !contact.expired &&
			!g.states.presumedSick(m.ID) {
			contact.expired = true
			g.LeadersChanged()
		}
	}
}

// greet sends this node's leaders frame to a peer after a connection is established in either
// direction. The frame includes this node's address, which the peer needs in order to connect back
// if the address has changed.
func (g *Gossip) greet(to ring.NodeID) {
	if !g.Network.ready() {
		return // the node calls Broadcast when it becomes ready
	}
	g.Loop.Do(func() {
		// Only members are greeted. If the status has changed since the last broadcast, it needs a
		// new sequence number, so broadcast it to everyone instead.
		switch view := g.Network.meta.View(); {
		case view == nil || view.Member(to) == nil:
		case bytes.Equal(g.encode(), g.frame):
			g.Network.SendUrgent(to, g.frame)
		default:
			g.Broadcast()
		}
	})
}

// encode builds this node's leaders frame with the current sequence number. It must run on the Raft
// loop.
func (g *Gossip) encode() []byte {
	frame := le.AppendUint16([]byte{FrameLeaders}, g.Own.reported())
	frame = le.AppendUint64(frame, g.sequence)
	addr := g.Network.PeerAddr()
	// The address length must fit in one byte.
	addr = addr[:min(len(addr), 255)]
	frame = append(append(frame, byte(len(addr))), addr...)
	host := g.Loop.Host()
	host.Groups(func(group uint32) {
		if st, ok := host.Status(group); ok && st.Leads {
			frame = le.AppendUint32(frame, group)
			frame = le.AppendUint64(frame, st.Term)
		}
	})
	if standing := g.Own.Verdict().Standing; standing != (fitness.Standing{}) {
		frame = standing.Append(frame)
	}
	return frame
}

// senderAddress extracts the sender's peer address from the body of a leaders frame. It returns
// false if the frame is malformed.
func senderAddress(b []byte) (string, bool) {
	if len(b) < leadersAddrOffset {
		return "", false
	}
	// The byte before the address holds its length. Only whole (group, term) pairs and a standing
	// may follow the address.
	end := leadersAddrOffset + int(b[leadersAddrOffset-1])
	rest := (len(b) - end) % leaderBytes
	if len(b) < end || (rest != 0 && rest != fitness.StandingBytes) {
		return "", false
	}
	return string(b[leadersAddrOffset:end]), true
}

// receive applies the body of a leaders frame to States and Leaders. It returns false if the frame
// is malformed or outdated.
func (g *Gossip) receive(from ring.NodeID, b []byte) bool {
	addr, ok := senderAddress(b)
	if !ok {
		return false
	}
	flags := le.Uint16(b)
	sequence := le.Uint64(b[2:])
	b = b[leadersAddrOffset+len(addr):]
	var standing fitness.Standing
	if end := len(b) - len(b)%leaderBytes; end < len(b) {
		standing = fitness.DecodeStanding([fitness.StandingBytes]byte(b[end:]))
		b = b[:end]
	}
	before, wasSick := g.states.Standing(from), g.states.contactWith(from).reportedFault()
	if !g.states.setNewer(from, sequence, flags, standing) {
		return false
	}
	g.states.setAddr(from, addr)
	if flags&OverMemory != 0 {
		g.PeerOverMemory()
	}
	changed := standing.Cause != before.Cause || standing.Cause.IsFault() != wasSick
	for ; len(b) > 0; b = b[leaderBytes:] {
		group := le.Uint32(b)
		term := le.Uint64(b[4:])
		changed = g.Leaders.Set(group, term, from) || changed
	}
	if changed {
		g.LeadersChanged()
	}
	return true
}
