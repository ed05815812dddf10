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

// refusals are the recent messages of peers that have refused this node.
type refusals struct {
	mu     sync.Mutex
	byAddr map[string]refusal // guarded by mu
}

// refusal is the message of a peer that has refused this node.
type refusal struct {
	text string
	at   time.Time
}

const (
	refusalLogInterval = time.Minute // minimum time between two log lines about the same refusal
	maxRefusals        = 1024
)

// shouldLog reports whether a peer's refusal must be logged.
func (r *refusals) shouldLog(addr, text string, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if before, known := r.byAddr[addr]; known && before.text == text && now.Sub(before.at) < refusalLogInterval {
		return false
	}
	if r.byAddr == nil || len(r.byAddr) >= maxRefusals {
		r.byAddr = make(map[string]refusal)
	}
	r.byAddr[addr] = refusal{text, now}
	return true
}

// recent returns the message of a peer that has recently refused this node.
func (r *refusals) recent(now time.Time) (text string, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, last := range r.byAddr {
		if now.Sub(last.at) < refusalLogInterval+nodeapi.CutOffAfter {
			// if there are several, always choose the same one
			text = max(text, last.text)
			found = true
		}
	}
	return text, found
}

// MetaHaltedText explains why a node with a halted replica of the meta group is not ready.
const MetaHaltedText = "this node's replica of the meta group has halted, because it contradicts its leader: " +
	"keep the data directory, ask another node for the status, and see docs/recovery.md#a-replica-has-halted"

// Detached returns the reason why clients should not be sent to this node: it was removed from its cluster,
// or is cut off, which means that its probes fail. It returns "" if the node is fine. The node still
// executes the requests that it can.
func (m *Member) Detached() string {
	if why := m.claimReason(); why != "" {
		return why
	}
	if view := m.Meta.View(); m.removed.Load() || (view != nil && view.Tombstoned(m.Network.Self())) {
		return wire.RemovedText
	}
	if m.Own.HasFlag(peers.SetBack) {
		return peers.SetBackText
	}
	if m.Dir.IsHalted(0) {
		return MetaHaltedText
	}
	age, proven := m.Gossip.ProofAge()
	if age > nodeapi.CutOffAfter {
		return fmt.Sprintf("this node is cut off: it has reached no working leader for %v; %s",
			age.Round(time.Second), m.likelyCause())
	}
	if !proven && m.Dir.HadPeers() {
		return "waiting to reach a leader; " + m.likelyCause()
	}
	return ""
}

// likelyCause tells an operator why the node's probes may fail.
func (m *Member) likelyCause() string {
	if m.Own.HasFlag(peers.DiskStalled) {
		return "its disk does not answer"
	}
	if text, recent := m.refusals.recent(time.Now()); recent {
		return "a peer says: " + text
	}
	return "are a majority of the cluster's nodes running, " +
		"and is the network between their peer addresses open in both directions?"
}

// HearsMetaLeader reports whether LastContact is at most a few seconds ago.
func (m *Member) HearsMetaLeader() bool {
	return m.Peers.NowMs()-m.LastContact() < nodeapi.CutOffAfter.Milliseconds()
}

// LastContact returns the last time at which this node has heard from the leader of the meta group, on the
// clock of Peers.
func (m *Member) LastContact() (at int64) {
	leader, _ := m.Leaders.Get(0)
	if leader == m.Network.Self() || (!leader.IsZero() && !m.Peers.Silent(leader)) {
		m.contactAt.Store(m.Peers.NowMs())
	}
	return m.contactAt.Load()
}

// Removed reports whether a peer has said that this node is no longer a member.
func (m *Member) Removed() bool { return m.removed.Load() }

// StepBack lets other nodes lead after a peer has refused this one as set back, so that the peer can
// compare its replicas with the leaders' logs. On the loop.
func (m *Member) StepBack() {
	m.Gossip.SetFlag(peers.SetBack, true)
	m.Loop.Host().SetAbstaining(m.Network.Starts.Abstains())
}

// Refused is transport.Options.Refused: it records and logs that a peer has refused this node.
func (m *Member) Refused(err *transport.RefusedError) {
	if err.Code == transport.NotAdmitted {
		m.removed.Store(true)
	}
	log := m.Logger.Warn
	if err.Code == transport.SetBack {
		m.Network.Starts.Refused(err.Text)
		m.Loop.Do(m.StepBack)
		log = m.Logger.Error
	}
	// Do not warn of OwnAddress: a node that has replaced a dead one finds its own address. Other errors are
	// logged once, because they repeat with every attempt.
	if err.Code == transport.OwnAddress || !m.refusals.shouldLog(err.Addr, err.Text, time.Now()) {
		log = m.Logger.Debug
	}
	log("a peer refuses this node", "err", err)
}
