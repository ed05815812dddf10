package node

import (
	"context"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// registerHandlers sets the handlers of frames and calls from peers.
func (n *Node) registerHandlers() {
	c, network := n.cluster, n.cluster.network
	network.HandleFrame(peers.FrameMessages, func(from ring.NodeID, b []byte) { n.loop.Receive(from, slices.Clone(b)) })
	network.HandleFrame(peers.FrameDamaged, c.receiveDamaged)
	network.HandleCatchUp(c.publishUsers)
	network.HandleCall(peers.CallInfo, n.members.handleInfo)
	network.HandleCall(peers.CallJoin, n.members.handleJoin)
	network.HandleCall(peers.CallAnnounce, n.members.handleAnnounce)
	network.HandleCall(peers.CallTransfer, withoutReply(n.admin.handleTransfer))
	network.HandleCall(peers.CallPinLeader, withoutReply(n.admin.handlePinLeader))
	if report := c.o.Report; report != nil {
		network.HandleCall(peers.CallReport, func(_ context.Context, b []byte) ([]byte, error) { return report(b) })
	}

	network.HandleFrame(peers.FrameExchange, n.transactions.Exchange.Receive)
	network.HandleCall(peers.CallChangeDatabases, n.handleChange)

	network.HandleSnapshots(n.receiver.Receive)
	network.HandleCall(peers.CallStandby, n.switchover.Handle)

	network.HandleCall(peers.CallStatus, peers.ReplyJSON(n.admin.status.local))
}

func withoutReply(handle func(body []byte) error) peers.CallHandler {
	return func(_ context.Context, body []byte) ([]byte, error) { return nil, handle(body) }
}
