package node

import (
	"context"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// registerHandlers sets the handlers of frames and calls from peers.
func (n *Node) registerHandlers() {
	network := n.network
	network.HandleFrame(peers.FrameMessages, func(from ring.NodeID, b []byte) { n.loop.Receive(from, slices.Clone(b)) })
	network.HandleFrame(peers.FrameDamaged, n.supervisor.ReceiveDamaged)
	network.HandleCatchUp(n.users.Publish)
	if report := n.opts.Cluster.Report; report != nil {
		network.HandleCall(peers.CallReport, func(_ context.Context, b []byte) ([]byte, error) { return report(b) })
	}

	network.HandleSnapshots(n.receiver.Receive)
	network.HandleCall(peers.CallStandby, n.switchover.Handle)

	network.HandleCall(peers.CallStatus, peers.ReplyJSON(n.status.Report))
}
