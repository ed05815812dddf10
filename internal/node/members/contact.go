package members

import (
	"fmt"
	"sync"
	"time"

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
		if now.Sub(last.at) < refusalLogInterval+contactTimeout {
			// if there are several, always choose the same one
			text = max(text, last.text)
			found = true
		}
	}
	return text, found
}

// MetaHaltedText explains why a node with a halted replica of the meta group is not ready.
const MetaHaltedText = "this node's replica of the meta group has halted, because it contradicts its leader: " +
	"keep the data directory, ask another node for the status, and see docs/operations.md#a-replica-has-halted"

// contactTimeout is how long a node may have no contact before it reports the problem. An election
// of the meta group takes about a second.
const contactTimeout = 5 * time.Second

// Detached returns the reason why clients should not be sent to this node: it was removed from its cluster,
// or has no contact with the leader of the meta group. It returns "" if the node is fine. The node still
// executes the requests that it can.
func (m *Member) Detached() string {
	if why := m.claimReason(); why != "" {
		return why
	}
	if !m.Dir.HadPeers() {
		return ""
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
	at := m.LastContact()
	if at == 0 {
		return "waiting to hear from the leader of the meta group; are a majority of the " +
			"cluster's nodes running, and is the network between their peer addresses open?"
	}
	if silent := time.Duration(m.Peers.NowMs()-at) * time.Millisecond; silent > contactTimeout {
		why := "this node is cut off, or a majority of the cluster's nodes is down"
		if text, recent := m.refusals.recent(time.Now()); recent {
			why = "a peer says: " + text
		}
		return fmt.Sprintf("no contact to the leader of the meta group for %v: %s", silent.Round(time.Second), why)
	}
	return ""
}

// LastContact returns the last time at which this node has heard from the leader of the meta group, on the
// clock of Peers. While it does, it is on the side of a network partition that has a majority.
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
