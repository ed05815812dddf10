package peers

import (
	"maps"
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// A link is broken if two nodes cannot reach each other, although a third node reaches both. From
// either end, that looks like the failure of the other node, so the third node has to tell them.
// This is the indirect probe of SWIM (Das, Gupta and Motivala, 2002):
//
//  1. Once a second, a node sends its peers the members that it cannot reach (FrameUnreachable).
//  2. A peer that reaches such a member tells both ends (FrameBrokenLink).
//  3. After several seconds of such reports, both ends decline leadership. So the leaders move to
//     nodes that everyone reaches, and the coordinator moves with partition 0.
//
// See docs/decisions/0104-ready-means-useful.md. The frames, after their kind:
//
//	FrameUnreachable   the ids of the members
//	FrameBrokenLink    the id of the other end | u8: 1 if that node leads a partition
const (
	// confirmLinkMs is how long the reports must last. Peers still hear a node that has just died,
	// for SilentMs and up to another second through the relay.
	confirmLinkMs = SilentMs + 1500
	// linkRepairedMs is the time without a report after which a link counts as repaired.
	linkRepairedMs = 2500
	// declineMs is how long a node declines leadership after the repair. The leaders would otherwise
	// move back and forth with a link that keeps failing.
	declineMs = 30_000
)

const idBytes = len(ring.NodeID{})

// links has the reports of broken links that end at this node.
type links struct {
	mu      sync.Mutex
	reports map[ring.NodeID]linkReport // by the other end; guarded by mu

	declineUntil int64 // States.NowMs; used by the loop
}

// linkReport sums up an unbroken series of reports about one link.
type linkReport struct {
	firstMs, lastMs int64
	leads           bool // the other end leads a partition
}

// CheckLinks reports the members that this node cannot reach, and declines leadership while a
// link is broken. The loop must call it once a second.
func (g *Gossip) CheckLinks() {
	members := g.Network.meta.View().Members
	frame := []byte{FrameUnreachable}
	for _, m := range members {
		if m.ID != g.Leaders.self && !g.reaches(m.ID) && !g.isRefusal(m.ID) {
			frame = append(frame, m.ID[:]...)
		}
	}
	if len(frame) > 1 {
		g.sendToContacts(members, frame)
	}
	now := g.states.NowMs()
	if ends, _ := g.BrokenLinks(); len(ends) > 0 {
		if !g.Own.HasFlag(LinkBroken) {
			g.Network.logger.Warn("this node cannot reach a node that others reach, so other nodes will lead; "+
				"check the network between them", "peer", ends[0])
		}
		g.links.declineUntil = now + declineMs
	}
	g.SetFlag(LinkBroken, now < g.links.declineUntil)
}

// sendToContacts sends an urgent frame to the members that this node has heard from recently.
func (g *Gossip) sendToContacts(members []meta.Member, frame []byte) {
	for _, m := range members {
		if g.states.inContact(m.ID) {
			g.Network.SendUrgent(m.ID, frame)
		}
	}
}

// TrustLinks lets the node lead again without delay, unless a link is still broken. On the loop.
func (g *Gossip) TrustLinks() {
	g.links.declineUntil = 0
	g.CheckLinks()
}

// reaches reports whether nothing is known to be wrong between this node and a member. In a large
// cluster, most nodes have nothing to send to each other, so silence means nothing there.
func (g *Gossip) reaches(id ring.NodeID) bool {
	expectsGossip := !g.relay.works()
	return !g.Network.CannotConnect(id) && (!expectsGossip || g.states.inContact(id))
}

// isRefusal reports whether a member is unreachable on purpose, because it or this node was set back.
func (g *Gossip) isRefusal(id ring.NodeID) bool {
	starts := g.Network.Starts
	return g.Own.HasFlag(SetBack) || (starts != nil && starts.refuses(id))
}

// receiveUnreachable notifies both ends of each link that this node can bridge.
func (g *Gossip) receiveUnreachable(from ring.NodeID, b []byte) {
	for ; len(b) >= idBytes; b = b[idBytes:] {
		other := ring.NodeID(b)
		if !g.states.Silent(other) && g.reaches(other) {
			g.reportLink(from, other)
			g.reportLink(other, from)
		}
	}
}

// reportLink tells a node that its link to another node is broken.
func (g *Gossip) reportLink(to, other ring.NodeID) {
	leads := byte(0)
	if g.Leaders.leadsPartition(other) {
		leads = 1
	}
	g.Network.SendUrgent(to, slices.Concat([]byte{FrameBrokenLink}, other[:], []byte{leads}))
}

// receiveBrokenLink records a frame of reportLink.
func (g *Gossip) receiveBrokenLink(_ ring.NodeID, b []byte) {
	view := g.Network.meta.View()
	if len(b) != idBytes+1 || view == nil || view.Member(ring.NodeID(b)) == nil {
		return
	}
	other := ring.NodeID(b)
	// The transport stops dialing a peer without frames. Keep it dialing, to notice the repair.
	g.Network.Send(other, []byte{FrameUnreachable})

	g.links.mu.Lock()
	defer g.links.mu.Unlock()
	now := g.states.NowMs()
	report := g.links.reports[other]
	if now-report.lastMs > linkRepairedMs {
		report.firstMs = now
	}
	report.lastMs = now
	report.leads = b[idBytes] == 1
	g.links.reports[other] = report
}

// BrokenLinks returns the nodes that this node cannot reach although other nodes can, in ascending
// order. leader is one of them that leads a partition, or zero.
func (g *Gossip) BrokenLinks() (ends []ring.NodeID, leader ring.NodeID) {
	g.links.mu.Lock()
	defer g.links.mu.Unlock()
	now := g.states.NowMs()
	for _, id := range slices.SortedFunc(maps.Keys(g.links.reports), ring.NodeID.Compare) {
		switch report := g.links.reports[id]; {
		case now-report.lastMs > linkRepairedMs:
			delete(g.links.reports, id)
		case report.lastMs-report.firstMs >= confirmLinkMs:
			ends = append(ends, id)
			if report.leads {
				leader = id
			}
		}
	}
	return ends, leader
}
