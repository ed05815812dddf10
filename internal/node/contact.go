package node

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/transport"
)

// contact records whether this node hears from the leader of the meta group. If it does, it is on the side
// of a network partition that has a majority.
type contact struct {
	at      atomic.Int64 // time of the last contact, in NowMs; 0: none since the start
	removed atomic.Bool  // a peer has reported that this node is no longer a member

	mu       sync.Mutex
	refusals map[string]refusal // by address; guarded by mu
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
func (c *contact) shouldLog(addr, text string, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r, known := c.refusals[addr]; known && r.text == text && now.Sub(r.at) < refusalLogInterval {
		return false
	}
	if c.refusals == nil || len(c.refusals) >= maxRefusals {
		c.refusals = make(map[string]refusal)
	}
	c.refusals[addr] = refusal{text, now}
	return true
}

// recentRefusal returns the message of a peer that has recently refused this node.
func (c *contact) recentRefusal(now time.Time) (text string, recent bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.refusals {
		if now.Sub(r.at) < refusalLogInterval+contactTimeout {
			text, recent = max(text, r.text), true // if there are several, always choose the same one
		}
	}
	return text, recent
}

// contactTimeout is how long a node may have no contact before it reports the problem. An election
// of the meta group takes about a second.
const contactTimeout = 5 * time.Second

// Detached returns the reason why clients should not be sent to this node: it was removed from its cluster,
// or has no contact with the leader of the meta group. It returns "" if the node is fine. The node still
// executes the requests that it can.
func (n *Node) Detached() string {
	if n.cluster == nil || !n.Ready() {
		return ""
	}
	return n.cluster.detached()
}

func (c *cluster) detached() string {
	if why := c.claimReason(); why != "" {
		return why
	}
	if !c.set.Clustered() {
		return ""
	}
	if view := c.meta.View(); c.contact.removed.Load() || view != nil && view.Tombstoned(c.self) {
		return "this node was removed from its cluster: stop it; it can come back with a new data directory and --join"
	}
	at := c.updateContact()
	if at == 0 {
		return "waiting to hear from the leader of the meta group; are a majority of the " +
			"cluster's nodes running, and is the network between their peer addresses open?"
	}
	if silent := time.Duration(c.peers.NowMs()-at) * time.Millisecond; silent > contactTimeout {
		why := "this node is cut off, or a majority of the cluster's nodes is down"
		if text, recent := c.contact.recentRefusal(time.Now()); recent {
			why = "a peer says: " + text
		}
		return fmt.Sprintf("no contact to the leader of the meta group for %v: %s", silent.Round(time.Second), why)
	}
	return ""
}

// updateContact checks for contact now, and returns the time of the last contact.
func (c *cluster) updateContact() (at int64) {
	leader, _ := c.leaders.Get(0)
	now := c.peers.NowMs()
	if leader == c.self || !leader.IsZero() && !c.peers.Silent(leader) {
		c.contact.at.Store(now)
	}
	return c.contact.at.Load()
}

// recordRemoval marks this node as removed if err is a peer's refusal for that reason.
func (c *cluster) recordRemoval(err error) {
	if refused := (*transport.RefusedError)(nil); errors.As(err, &refused) && refused.Code == transport.NotAdmitted {
		c.contact.removed.Store(true)
	}
}
