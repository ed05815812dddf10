package members

import (
	"context"
	"time"
)

// Finding peers after all addresses have changed. The addresses of the nodes are in the meta state, and a
// node also sends its new address when it connects. But if all nodes, or too many, change their addresses
// at the same time, they cannot reach each other. Then an operator can start this node with a new --join
// address. While a peer is silent, this node asks that address which peer is there.

// rediscoverEvery is the interval of these calls while the node has no contact with its cluster.
const rediscoverEvery = 5 * time.Second

// rediscoverPeers asks the --join addresses for their node ids while this node has no contact with its cluster.
func (m *Member) rediscoverPeers(ctx context.Context) {
	view := m.Meta.View()
	if view == nil || len(view.Members) < 2 {
		return
	}
	if m.HearsMetaLeader() {
		m.Peers.ClearHints() // the meta state has the current addresses again
		return
	}
	if time.Since(m.lastRediscovery) >= rediscoverEvery {
		m.lastRediscovery = time.Now()
		for _, addr := range m.Seeds {
			m.identifyPeer(ctx, addr)
		}
	}
}

// identifyPeer records which peer is at an address, if there is one.
func (m *Member) identifyPeer(ctx context.Context, addr string) {
	if addr == m.Network.PeerAddr() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	info, err := askCluster(ctx, m.Network.Transport, addr)
	if err != nil || info.Node.IsZero() || info.Node == m.Network.Self() {
		return
	}
	if m.Peers.SetHint(info.Node, addr) {
		m.Logger.Info("found a peer with --join", "peer", info.Node, "addr", addr)
	}
}
