package members

import (
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file prevents a second cluster from accidentally taking over an address. Suppose that a node
// loses its disk and is restarted without --join. It would create a new cluster and accept writes
// that were meant for the old one. However, the members of the old cluster keep connecting to this
// address in search of their peer. We call such a connection a claim. As long as claims keep
// arriving, this node reports that it is not ready and rejects writes.

const (
	// ClaimWait is how long a node with a new data directory waits for a claim before it accepts
	// clients. Members try to reconnect to a missing node about once per second.
	ClaimWait = 2 * time.Second
	// claimDuration is how long the node rejects writes after a claim.
	claimDuration = 10 * time.Second
)

// claim describes the most recent connection from another cluster that expected one of its members
// at this address.
type claim struct {
	cluster, node ring.NodeID // the other cluster and the member that it expects
	at            int64       // from Peers.NowMs
}

// WrongCluster implements transport.Options.WrongCluster. It is called when a member of another
// cluster connects, looking for its peer expectedNode at this address. It records the claim, and
// the node starts rejecting writes.
func (m *Member) WrongCluster(otherCluster, expectedNode ring.NodeID) {
	if m.Dir.HadPeers() || otherCluster == m.Dir.Former {
		// Ignore the claim if this node has peers of its own, or was recovered from the last
		// surviving copy of that cluster.
		return
	}
	m.claim.Store(&claim{cluster: otherCluster, node: expectedNode, at: m.Peers.NowMs()})
	if !m.Own.AddressClaimed.Swap(true) {
		m.Logger.Error("this node is rejecting writes: " + m.claimReason())
	}
}

// claimReason explains the claim that currently keeps this node from accepting clients. It returns
// "" if there is none.
func (m *Member) claimReason() string {
	if !m.Own.AddressClaimed.Load() {
		return ""
	}
	last := m.claim.Load() // not nil, because it is stored before the flag is set
	return fmt.Sprintf(
		"members of cluster %.8s expect their node %.8s at this peer address, but this node belongs to the "+
			"new cluster %.8s. If this node lost its disk, start it with an empty data directory and "+
			"--join. If it is meant to be separate, give it a different peer address or cluster secret, or "+
			"remove node %.8s from the other cluster",
		last.cluster, last.node, m.Dir.Cluster, last.node)
}

// expireClaim lets the node accept clients again once no claim has arrived for claimDuration, or
// once the node has peers of its own.
func (m *Member) expireClaim() {
	if m.Own.AddressClaimed.Load() &&
		(m.Dir.HadPeers() || m.Peers.NowMs()-m.claim.Load().at > claimDuration.Milliseconds()) {
		m.Own.AddressClaimed.Store(false)
		m.Logger.Info("this node's peer address is no longer claimed by another cluster; accepting writes")
	}
}
