package members

import (
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Protection against a second cluster at the same address. Suppose a node loses its disk and is started
// again without --join. It would create a new cluster and accept writes that belong to the old one. But the
// members of the old cluster still connect to this address and expect their node. While they do, this node
// is not ready and refuses writes.

const (
	// ClaimWait is how long a node with a new data directory waits for such connections before it
	// accepts clients. Members try to connect to a missing node about once per second.
	ClaimWait = 2 * time.Second
	// claimDuration is how long the node refuses writes after such a connection.
	claimDuration = 10 * time.Second
)

// claim is the last time that another cluster expected its node here.
type claim struct {
	cluster, node ring.NodeID // the other cluster, and its expected node
	at            int64       // time on the clock of Peers
}

// WrongCluster is transport.Options.WrongCluster: a peer expects a node of another cluster here.
func (m *Member) WrongCluster(other, expected ring.NodeID) {
	if m.Dir.HadPeers() || other == m.Dir.Former {
		return // the node has its own peers, or was recovered from the last copy of that cluster
	}
	m.claim.Store(&claim{cluster: other, node: expected, at: m.Peers.NowMs()})
	if !m.Own.AddressClaimed.Swap(true) {
		m.Logger.Error("this node takes no writes: " + m.claimReason())
	}
}

// claimReason returns the reason why the node must not accept clients, or "".
func (m *Member) claimReason() string {
	if !m.Own.AddressClaimed.Load() {
		return ""
	}
	last := m.claim.Load() // WrongCluster has stored it before it set the flag
	return fmt.Sprintf(
		"members of cluster %.8s expect their node %.8s at this peer address, and this is the new cluster %.8s. "+
			"If this node has lost its disk, start it with an empty data directory and --join; "+
			"if it is to stay apart, give it another peer address or cluster secret, "+
			"or remove the node %.8s from its cluster",
		last.cluster, last.node, m.Dir.Cluster, last.node)
}

// expireClaim lets the node accept clients when no other cluster expects its node here any more.
func (m *Member) expireClaim() {
	if m.Own.AddressClaimed.Load() &&
		(m.Dir.HadPeers() || m.Peers.NowMs()-m.claim.Load().at > claimDuration.Milliseconds()) {
		m.Own.AddressClaimed.Store(false)
		m.Logger.Info("no other cluster claims this node's peer address any more: it takes writes")
	}
}
