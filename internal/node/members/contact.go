package members

import (
	"fmt"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file determines whether the node is still in contact with its cluster, and explains to the
// operator why not. It relies on rejections from peers and on probes, the periodic requests with
// which a node checks that it can reach a working leader.

// rejections tracks the peers that have recently rejected connections from this node. It is used to
// limit repeated log messages and to explain why the node is isolated.
type rejections struct {
	mu     sync.Mutex
	byAddr map[string]rejection // guarded by mu
}

// rejection is the message with which a peer rejected this node, and the time at which it was last
// logged.
type rejection struct {
	text string
	at   time.Time
}

const (
	rejectionLogInterval = time.Minute // minimum interval between logs of the same rejection
	maxRejections        = 1024
)

// shouldLog records a rejection and reports whether it should be logged. It returns false if the
// same message from the same address was logged recently.
func (r *rejections) shouldLog(addr, text string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if prev, known := r.byAddr[addr]; known && prev.text == text && now.Sub(prev.at) < rejectionLogInterval {
		return false
	}
	if r.byAddr == nil || len(r.byAddr) >= maxRejections {
		// Start over when the map is full. At worst, some rejections are logged again early.
		r.byAddr = make(map[string]rejection)
	}
	r.byAddr[addr] = rejection{text, now}
	return true
}

// recent returns the message of a recent rejection, if there is one.
func (r *rejections) recent(now time.Time) (text string, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, last := range r.byAddr {
		if now.Sub(last.at) < rejectionLogInterval+nodeapi.IsolatedAfter {
			// Use max so that the choice among several messages is deterministic.
			text = max(text, last.text)
			found = true
		}
	}
	return text, found
}

// MetaHaltedText explains why a node whose meta group replica has halted is not ready.
const MetaHaltedText = "this node's replica of the meta group has halted because it conflicts with its " +
	"leader: keep the data directory, check the status on another node, and see " +
	"docs/recovery.md#a-replica-has-halted"

// Detached returns the reason why clients should not be directed to this node, or "" if the node is
// healthy. Typical reasons are that the node was removed from its cluster, or that it is isolated
// because its probes do not reach a leader. A detached node still executes whatever requests it
// can.
func (m *Member) Detached() string {
	if reason := m.claimReason(); reason != "" {
		return reason
	}
	if view := m.Meta.View(); m.removed.Load() || (view != nil && view.Tombstoned(m.Network.Self())) {
		return wire.RemovedText
	}
	if m.Own.HasFlag(peers.RolledBack) {
		return peers.RolledBackText
	}
	// Group 0 is the meta group.
	if m.Dir.IsHalted(0) {
		return MetaHaltedText
	}
	age, probed := m.Gossip.SinceLastProbe()
	if age > nodeapi.IsolatedAfter {
		return fmt.Sprintf("this node is isolated: it has not reached a working leader for %v; %s",
			age.Round(time.Second), m.LikelyCause())
	}
	// No probe has succeeded since startup. A node without peers does not need one.
	if !probed && m.Dir.HadPeers() {
		return "waiting to reach a leader; " + m.LikelyCause()
	}
	return ""
}

// LikelyCause returns a hint for the operator about why the node's probes are failing.
func (m *Member) LikelyCause() string {
	if m.Own.HasFlag(peers.DiskStalled) {
		return "its disk is not responding"
	}
	if text, recent := m.rejections.recent(time.Now()); recent {
		return "a peer reports: " + text
	}
	for _, peer := range m.Network.Stats() {
		if peer.Refused {
			return "a peer is running, but the connection to it fails: " + peer.LastError
		}
	}
	return "check that a majority of the cluster's nodes are running and that their peer addresses are " +
		"reachable in both directions"
}

// HearsMetaLeader reports whether this node has heard from the meta group's leader within the last
// few seconds.
func (m *Member) HearsMetaLeader() bool {
	return m.Peers.NowMs()-m.LastContact() < nodeapi.IsolatedAfter.Milliseconds()
}

// LastContact updates and returns the time at which this node was last in contact with the meta
// group's leader, as measured by Peers.NowMs.
func (m *Member) LastContact() (at int64) {
	// Group 0 is the meta group. The leader's ID is zero if it is unknown.
	leader, _ := m.Leaders.Get(0)
	if leader == m.Network.Self() || (!leader.IsZero() && !m.Peers.Silent(leader)) {
		m.contactAt.Store(m.Peers.NowMs())
	}
	return m.contactAt.Load()
}

// Removed reports whether a peer has reported that this node is no longer a member.
func (m *Member) Removed() bool { return m.removed.Load() }

// StepBack yields leadership to other nodes. It is called after a peer has rejected this node
// because this node's data directory was rolled back to an old copy (transport.SetBack). Once other
// nodes lead, this node's replicas can be compared with the leaders' logs. StepBack must be called
// on the Raft loop.
func (m *Member) StepBack() {
	m.Gossip.SetFlag(peers.RolledBack, true)
	m.Loop.Host().SetAbstaining(m.Network.Starts.Abstains())
}

// Rejected is the transport's callback for a connection that a peer has rejected. It records and
// logs the rejection.
func (m *Member) Rejected(err *transport.RejectedError) {
	if err.Code == transport.NotAdmitted {
		m.removed.Store(true)
	}
	log := m.Logger.Warn
	if err.Code == transport.SetBack {
		m.Network.Starts.Rejected(err.Text)
		m.Loop.Do(m.StepBack)
		log = m.Logger.Error
	}
	// OwnAddress does not deserve a warning, because a node that has replaced a dead member finds
	// itself at that member's address. Other rejections recur on every connection attempt, so
	// duplicates are logged only at debug level.
	if err.Code == transport.OwnAddress || !m.rejections.shouldLog(err.Addr, err.Text, time.Now()) {
		log = m.Logger.Debug
	}
	log("a peer rejected this node", "err", err)
}
