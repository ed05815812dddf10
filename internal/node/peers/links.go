package peers

import (
	"maps"
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// A link is broken when two nodes cannot reach each other although a third node can reach both. To
// each end, this looks as if the other node had failed, so only the third node can tell them the
// difference. Detection follows the indirect probe of SWIM (Das, Gupta and Motivala, 2002):
//
//  1. Once a second, each node sends its peers the list of members that it cannot reach
//     (FrameUnreachable).
//  2. A peer that can reach one of these members notifies both ends of the link (FrameBrokenLink).
//  3. After several seconds of such reports, both ends decline leadership. Leadership then moves to
//     nodes that everyone can reach. The transaction coordinator moves as well, because it follows
//     the leader of partition 0.
//
// See docs/design/deployment.md. After the kind byte, the frames contain:
//
//	FrameUnreachable   the IDs of the unreachable members
//	FrameBrokenLink    the ID of the other end | u8: 1 if that node leads a partition
const (
	// confirmLinkMs is how long reports must keep arriving before a link is considered broken. The
	// delay rules out a node that has just crashed, which its peers still consider alive for
	// SilentMs, plus up to one second if they hear of it through the relay.
	confirmLinkMs = SilentMs + 1500
	// linkRepairedMs is how long reports must be absent before a link is considered repaired.
	linkRepairedMs = 2500
	// declineMs is how long a node continues to decline leadership after the link is repaired.
	// Without this delay, a flapping link would move leaders back and forth.
	declineMs = 30_000
)

const idBytes = len(ring.NodeID{})

// links tracks reports of broken links between this node and its peers.
type links struct {
	mu      sync.Mutex
	reports map[ring.NodeID]linkReport // keyed by the other end; guarded by mu

	declineUntil int64 // a States.NowMs time; accessed only by the Raft loop
}

// linkReport summarizes an uninterrupted series of reports about one link.
type linkReport struct {
	firstMs, lastMs int64
	leads           bool // whether the other end leads a partition
}

// CheckLinks tells the peers which members this node cannot reach, and makes the node decline
// leadership while one of its links is broken. The Raft loop must call it once a second.
func (g *Gossip) CheckLinks() {
	members := g.Network.meta.View().Members
	frame := []byte{FrameUnreachable}
	for _, m := range members {
		if m.ID != g.Leaders.self && !g.reaches(m.ID) && !g.isRejected(m.ID) {
			frame = append(frame, m.ID[:]...)
		}
	}
	// Send the frame only if at least one ID follows the kind byte.
	if len(frame) > 1 {
		g.sendToContacts(members, frame)
	}
	now := g.states.NowMs()
	if ends, _ := g.BrokenLinks(); len(ends) > 0 {
		if !g.Own.HasFlag(LinkBroken) {
			g.Network.logger.Warn("this node cannot reach a peer that other nodes can reach, so it is giving up "+
				"leadership; check the network between the two nodes", "peer", ends[0])
		}
		g.links.declineUntil = now + declineMs
	}
	g.SetFlag(LinkBroken, now < g.links.declineUntil)
}

// sendToContacts sends an urgent frame to each member that this node has recently heard from
// directly.
func (g *Gossip) sendToContacts(members []meta.Member, frame []byte) {
	for _, m := range members {
		if g.states.inContact(m.ID) {
			g.Network.SendUrgent(m.ID, frame)
		}
	}
}

// ResetLinkBackoff cancels the waiting period that follows a link repair, so that the node can lead
// again immediately unless a link is still broken. It must run on the Raft loop.
func (g *Gossip) ResetLinkBackoff() {
	g.links.declineUntil = 0
	g.CheckLinks()
}

// reaches reports whether the link to a member appears to be working. When gossip passes through
// the relay (see relay.go), most pairs of nodes do not exchange messages, so silence alone does not
// indicate a problem.
func (g *Gossip) reaches(id ring.NodeID) bool {
	expectsGossip := !g.relay.available()
	return !g.Network.CannotConnect(id) && (!expectsGossip || g.states.inContact(id))
}

// isRejected reports whether a member is unreachable by design, because either that member or this
// node was rolled back to an old copy of its data directory.
func (g *Gossip) isRejected(id ring.NodeID) bool {
	starts := g.Network.Starts
	return g.Own.HasFlag(RolledBack) || (starts != nil && starts.rejects(id))
}

// receiveUnreachable handles a peer's list of unreachable members. For each member that this node
// can reach, it tells both the peer and the member that their link is broken.
func (g *Gossip) receiveUnreachable(from ring.NodeID, b []byte) {
	for ; len(b) >= idBytes; b = b[idBytes:] {
		other := ring.NodeID(b)
		if !g.states.Silent(other) && g.reaches(other) {
			g.reportLink(from, other)
			g.reportLink(other, from)
		}
	}
}

// reportLink sends a FrameBrokenLink to one end of a broken link. other is the opposite end.
func (g *Gossip) reportLink(to, other ring.NodeID) {
	leads := byte(0)
	if g.Leaders.leadsPartition(other) {
		leads = 1
	}
	g.Network.SendUrgent(to, slices.Concat([]byte{FrameBrokenLink}, other[:], []byte{leads}))
}

// receiveBrokenLink records a report that a peer sent with reportLink.
func (g *Gossip) receiveBrokenLink(_ ring.NodeID, b []byte) {
	view := g.Network.meta.View()
	if len(b) != idBytes+1 || view == nil || view.Member(ring.NodeID(b)) == nil {
		return
	}
	other := ring.NodeID(b)
	// The transport stops dialing a peer when there is nothing to send. Queue an empty report so
	// that it keeps dialing and notices when the link is repaired.
	g.Network.Send(other, []byte{FrameUnreachable})

	g.links.mu.Lock()
	defer g.links.mu.Unlock()
	now := g.states.NowMs()
	report := g.links.reports[other]
	// After a long enough gap, this report starts a new series.
	if now-report.lastMs > linkRepairedMs {
		report.firstMs = now
	}
	report.lastMs = now
	report.leads = b[idBytes] == 1
	g.links.reports[other] = report
}

// BrokenLinks returns, in ascending order, the peers that this node cannot reach although other
// nodes can. If any of them leads a partition, leader is one such peer. Otherwise leader is zero.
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
