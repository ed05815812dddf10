package peers

import (
	"bytes"
	"encoding/binary"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

var le = binary.LittleEndian

// A frame of leaders, after its kind:
//
//	flags u16 | number u64 | length u8, the sender's peer address | for each group that it leads: group u32, term u64
//
// The number counts the sender's different frames, because a relayed frame can arrive after a newer one.
const (
	leadersAddrAt = 11 // offset of the address
	leaderBytes   = 12
)

// GossipConfig has the dependencies of a Gossip.
type GossipConfig struct {
	Network *Network
	Loop    *raftgroup.Loop
	Leaders *Leaders
	Own     *Own
	// LargeFrom is the number of members from which the cluster uses a relay; 0: 13.
	LargeFrom int
	// NoProbes makes the node assume that it reaches a leader: see probe.go.
	NoProbes bool

	// LeadersChanged is called after each change of Leaders, and PeerOverMemory for each frame with the flag
	// OverMemory. They must not block.
	LeadersChanged, PeerOverMemory func()
}

// Gossip exchanges the flags of nodes and the leaders of groups with the peers.
type Gossip struct {
	GossipConfig
	states *States
	relay  relayer
	links  links
	prober prober

	beganMs        int64       // see Begin
	knewLeader     atomic.Bool // the replica of some partition here has had a leader since the start
	overdueScripts atomic.Int32

	// The last frame that this node has broadcast, and its number. Only used by the loop.
	frame    []byte
	sequence uint64
}

// NewGossip registers the handlers of its frames, so call it before Network.Listen.
func NewGossip(c GossipConfig) *Gossip {
	n := c.Network
	g := &Gossip{GossipConfig: c, states: n.states}
	g.relay.Gossip = g
	g.prober.Gossip = g
	g.links.reports = map[ring.NodeID]linkReport{}
	n.HandleFrame(FrameLeaders, func(from ring.NodeID, b []byte) { g.receive(from, b) })
	n.HandleFrame(FrameReport, g.relay.receiveReport)
	n.HandleFrame(FrameUpdate, g.relay.receiveUpdate)
	n.HandleFrame(FrameUnreachable, g.receiveUnreachable)
	n.HandleFrame(FrameBrokenLink, g.receiveBrokenLink)
	n.HandleFrame(FrameProbe, g.prober.receiveProbe)
	n.HandleFrame(FrameProof, g.prober.receiveProof)
	n.gossip = g
	return g
}

// Maintain runs the relay and the probes, and reports overdue scripts. The loop calls it in each iteration.
func (g *Gossip) Maintain() {
	g.relay.maintain()
	g.prober.maintain()
	g.SetFlag(ScriptOverdue, g.overdueScripts.Load() > 0)
}

// CountOverdueScripts adds delta to the number of this node's scripts that have exceeded the setting
// busy-reply-threshold. Clients notice such a script by the error BUSY. The clients of a proxy cannot know which
// node runs the script, so the nodes tell each other. Any goroutine may call it, also with a nil Gossip.
func (g *Gossip) CountOverdueScripts(delta int32) {
	if g != nil {
		g.overdueScripts.Add(delta)
		g.Loop.Wake()
	}
}

// PeerHasOverdueScript reports whether another node has reported such a script. g may be nil.
func (g *Gossip) PeerHasOverdueScript() bool {
	return g != nil && g.states.AnyHasFlag(ScriptOverdue)
}

// SetFlags gives the bits of mask in Own the values that they have in flags. If that is a change, it informs
// the peers and returns true. On the loop.
func (g *Gossip) SetFlags(mask, flags uint16) (changed bool) {
	before := uint16(g.Own.flags.Load())
	after := before&^mask | flags
	if after == before {
		return false
	}
	if after&^before&DiskFull != 0 {
		g.Own.DiskFullSince.Store(g.Loop.NowMs())
	}
	g.Own.flags.Store(uint32(after))
	g.Broadcast()
	return true
}

// SetFlag is SetFlags for one flag.
func (g *Gossip) SetFlag(flag uint16, on bool) (changed bool) {
	if on {
		return g.SetFlags(flag, flag)
	}
	return g.SetFlags(flag, 0)
}

// GroupChanged records the leader that a replica on this node knows. On the loop.
func (g *Gossip) GroupChanged(st *raftgroup.Status) {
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

// Begin records that the node's groups are starting. Call it before the node is ready.
func (g *Gossip) Begin() { g.beganMs = g.states.NowMs() }

// isolatedAfterMs is the time in which a node that has loaded its data would hear from a leader.
const isolatedAfterMs = 1000

// Isolated reports whether the node has loaded its data, and has not found a leader of any partition since.
// Its replicas then have only writes from before its start. g may be nil.
func (g *Gossip) Isolated() bool {
	return g != nil && g.Network.ready() && !g.knewLeader.Load() && g.states.NowMs()-g.beganMs > isolatedAfterMs
}

// Broadcast makes this node's flags and the groups that it leads known to all other members: directly, or
// through the relay. On the loop.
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
	g.relay.report(g.frame[1:])
}

// greet sends this node's frame of leaders after a connection in either direction was made. The frame has this
// node's address, without which a peer cannot connect to a node that has moved.
func (g *Gossip) greet(to ring.NodeID) {
	if !g.Network.ready() {
		return // the node calls Broadcast when it becomes ready
	}
	g.Loop.Do(func() {
		switch view := g.Network.meta.View(); {
		case view == nil || view.Member(to) == nil:
		case bytes.Equal(g.encode(), g.frame):
			g.Network.SendUrgent(to, g.frame)
		default:
			g.Broadcast()
		}
	})
}

// encode returns this node's frame of leaders, with the current number. On the loop.
func (g *Gossip) encode() []byte {
	frame := le.AppendUint16([]byte{FrameLeaders}, g.Own.reported())
	frame = le.AppendUint64(frame, g.sequence)
	addr := g.Network.PeerAddr()
	addr = addr[:min(len(addr), 255)]
	frame = append(append(frame, byte(len(addr))), addr...)
	host := g.Loop.Host()
	host.Groups(func(group uint32) {
		if st, ok := host.Status(group); ok && st.Leads {
			frame = le.AppendUint32(frame, group)
			frame = le.AppendUint64(frame, st.Term)
		}
	})
	return frame
}

// senderAddress returns the peer address in a frame of leaders. It returns false if the frame is malformed.
func senderAddress(b []byte) (string, bool) {
	if len(b) < leadersAddrAt {
		return "", false
	}
	end := leadersAddrAt + int(b[leadersAddrAt-1])
	if len(b) < end || (len(b)-end)%leaderBytes != 0 {
		return "", false
	}
	return string(b[leadersAddrAt:end]), true
}

// receive processes a frame of leaders. It returns false if the frame is malformed or outdated.
func (g *Gossip) receive(from ring.NodeID, b []byte) bool {
	addr, ok := senderAddress(b)
	if !ok {
		return false
	}
	flags := le.Uint16(b)
	sequence := le.Uint64(b[2:])
	if !g.states.SetNewerFlags(from, sequence, flags) {
		return false
	}
	g.states.setAddr(from, addr)
	if flags&OverMemory != 0 {
		g.PeerOverMemory()
	}
	changed := false
	for b = b[leadersAddrAt+len(addr):]; len(b) > 0; b = b[leaderBytes:] {
		group := le.Uint32(b)
		term := le.Uint64(b[4:])
		changed = g.Leaders.Set(group, term, from) || changed
	}
	if changed {
		g.LeadersChanged()
	}
	return true
}
