package members

import (
	"context"
	"time"
)

// This file lets a node find its peers again after their addresses have changed. Normally this is
// unnecessary, because addresses are stored in the meta state and a node sends its new address
// whenever it connects. But if too many nodes change their addresses at the same time, they can no
// longer reach each other. An operator can then restart a node with a peer's new address in --join.
// While the node is out of contact with its cluster, it queries that address to learn which peer is
// there.

// rediscoverInterval is how often a node queries its seeds, the addresses given with --join, while
// it is out of contact with its cluster.
const rediscoverInterval = 5 * time.Second

// rediscoverPeers asks the seeds for their node IDs if this node is out of contact with its
// cluster.
func (m *Member) rediscoverPeers(ctx context.Context) {
	view := m.Meta.View()
	if view == nil || len(view.Members) < 2 {
		return
	}
	if m.HearsMetaLeader() {
		m.Peers.ClearHints() // the addresses in the meta state are current again
		return
	}
	if time.Since(m.lastRediscovery) >= rediscoverInterval {
		m.lastRediscovery = time.Now()
		for _, addr := range m.Seeds {
			m.identifyPeer(ctx, addr)
		}
	}
}

// identifyPeer asks the node at addr for its ID, and records addr as a hint for reaching that node.
func (m *Member) identifyPeer(ctx context.Context, addr string) {
	if addr == m.Network.PeerAddr() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	info, err := queryCluster(ctx, m.Network.Transport, addr)
	if err != nil || info.Node.IsZero() || info.Node == m.Network.Self() {
		return
	}
	if m.Peers.SetHint(info.Node, addr) {
		m.Logger.Info("found a peer at a --join address", "peer", info.Node, "addr", addr)
	}
}
