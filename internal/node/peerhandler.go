package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// peerHandler processes messages from peers.
type peerHandler Node

// Frame processes a frame from a peer.
func (h *peerHandler) Frame(from ring.NodeID, frame []byte) {
	n := (*Node)(h)
	n.cluster.peers.recordContact(from)
	if len(frame) == 0 {
		return
	}
	if !n.ready.Load() && !n.joining.Load() {
		// A peer that has moved and finds no leader may repeat its address only after many seconds.
		if frame[0] == kindLeaders {
			if addr, ok := senderAddress(frame[1:]); ok {
				n.cluster.peers.setAddr(from, addr)
			}
		}
		return
	}
	switch frame[0] {
	case kindMessages:
		n.loop.Receive(from, slices.Clone(frame[1:]))
	case kindLeaders:
		n.cluster.receiveLeaders(from, frame[1:])
	case kindReport:
		n.cluster.relay.receiveReport(from, frame[1:])
	case kindUpdate:
		n.cluster.relay.receiveUpdate(from, frame[1:])
	case kindExchange:
		n.transactions.Exchange.Receive(from, frame[1:])
	case kindDamaged:
		n.cluster.receiveDamaged(from, frame[1:])
	}
}

// PeerUp is called when a peer has connected.
func (h *peerHandler) PeerUp(node ring.NodeID, boot uint64) {
	n := (*Node)(h)
	n.cluster.peers.connected(node, boot)
	n.greetPeer(node)
}

// greetPeer sends this node's frame of leaders after a connection in either direction was made. The frame
// has this node's address, without which a peer cannot connect to a node that has moved.
func (n *Node) greetPeer(node ring.NodeID) {
	if n.ready.Load() {
		n.loop.Do(func() { n.cluster.sendLeaders(node) })
	}
}

// PeerDown is called when the connection is lost.
func (h *peerHandler) PeerDown(node ring.NodeID) {
	(*Node)(h).logger.Debug("peer disconnected", "node", node)
}

// Snapshot receives a snapshot from a peer.
func (h *peerHandler) Snapshot(ctx context.Context, from ring.NodeID, header []byte, size int64, body io.Reader) error {
	n := (*Node)(h)
	if !n.ready.Load() && !n.joining.Load() {
		return errors.New("this node is still starting")
	}
	return n.receiver.receive(ctx, from, header, size, body)
}

// Call answers a call from another node.
func (h *peerHandler) Call(ctx context.Context, from ring.NodeID, kind uint8, body []byte) ([]byte, error) {
	n := (*Node)(h)
	view := n.meta.view.Load()
	if !n.ready.Load() || view == nil {
		return nil, errors.New("this node is still starting")
	}
	if kind == callInfo || kind == callJoin {
		// callInfo comes first, so a node that is too old is refused before it can ask to join
		if err := n.cluster.recordOwnVersion(ctx, view); err != nil {
			return nil, err
		}
	}
	switch kind {
	case callInfo:
		return json.Marshal(clusterInfo{
			Cluster:    n.dir.Cluster,
			Partitions: n.dir.Partitions,
			Node:       n.cluster.self,
		})
	case callJoin:
		return n.members.handleJoin(ctx, body)
	case callAnnounce:
		var d meta.Describe
		if err := json.Unmarshal(body, &d); err != nil {
			return nil, err
		}
		return n.members.handleAnnounce(ctx, &d)
	case callStatus:
		return json.Marshal(n.admin.status.local())
	case callWrites:
		return json.Marshal(n.transactions.Crossings.lastPeriod())
	case callSplitReady:
		return n.splitter.handleReady(view, body)
	case callUsage:
		return json.Marshal(n.sharding.local())
	case callReport:
		if report := n.cluster.o.Report; report != nil {
			return report(body)
		}
	case callTransfer:
		return nil, n.admin.handleTransfer(body)
	case callPinLeader:
		return nil, n.admin.handlePinLeader(body)
	case callChangeDatabases:
		return n.handleChange(ctx, body)
	case callStandby:
		return n.handleStandby(ctx, body)
	case callForget:
		return nil, n.handleForget(body)
	case callCatchUp:
		return nil, n.cluster.handleCatchUp(ctx, body)
	}
	return nil, fmt.Errorf("unknown call %d: is this node of an older version?", kind)
}
