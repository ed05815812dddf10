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
		m.identifyPeers(ctx)
	}
}

// identifyPeers asks the seeds for their IDs, and records each address as a hint for reaching the
// node that replied.
func (m *Member) identifyPeers(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	for seed := range askSeeds(ctx, m.Network.Transport, m.Seeds, m.Network.PeerAddr()) {
		if seed.err != nil || seed.info.Node.IsZero() || seed.info.Node == m.Network.Self() {
			continue
		}
		if m.Peers.SetHint(seed.info.Node, seed.addr) {
			m.Logger.Info("found a peer at a --join address", "peer", seed.info.Node, "addr", seed.addr)
		}
	}
}
