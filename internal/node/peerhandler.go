package node

import (
	"context"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// registerHandlers sets the handlers of frames and calls from peers.
func (n *Node) registerHandlers() {
	c, network := n.cluster, n.cluster.network
	network.HandleFrame(FrameMessages, func(from ring.NodeID, b []byte) { n.loop.Receive(from, slices.Clone(b)) })
	network.HandleFrame(FrameDamaged, c.receiveDamaged)
	network.HandleCatchUp(c.publishUsers)
	network.HandleCall(CallInfo, n.members.handleInfo)
	network.HandleCall(CallJoin, n.members.handleJoin)
	network.HandleCall(CallAnnounce, n.members.handleAnnounce)
	network.HandleCall(CallTransfer, withoutReply(n.admin.handleTransfer))
	network.HandleCall(CallPinLeader, withoutReply(n.admin.handlePinLeader))
	if report := c.o.Report; report != nil {
		network.HandleCall(CallReport, func(_ context.Context, b []byte) ([]byte, error) { return report(b) })
	}

	network.HandleFrame(FrameExchange, n.transactions.Exchange.Receive)
	network.HandleCall(CallChangeDatabases, n.handleChange)

	network.HandleSnapshots(n.receiver.receive)
	network.HandleCall(CallStandby, n.handleStandby)
	network.HandleCall(CallForget, withoutReply(n.handleForget))

	network.HandleCall(CallStatus, ReplyJSON(n.admin.status.local))
	network.HandleCall(CallWrites, ReplyJSON(n.transactions.Crossings.lastPeriod))
	network.HandleCall(CallUsage, ReplyJSON(n.sharding.local))
	network.HandleCall(CallSplitReady, func(_ context.Context, b []byte) ([]byte, error) {
		return n.splitter.handleReady(n.meta.View(), b)
	})
}

func withoutReply(handle func(body []byte) error) CallHandler {
	return func(_ context.Context, body []byte) ([]byte, error) { return nil, handle(body) }
}
