package session

import (
	"context"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/bus"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// This file routes published messages to their subscribers. The hub (package pubsub) delivers a
// message to the clients of this process, and the bus (package bus) carries it between the servers
// of a cluster. A server is a node, which stores data, or a router, which only forwards requests.
// HasNode is false on a router, and HasProxy is false on a standalone node.

// newBus creates the message bus and connects it to the hub and the cluster.
func (ms *Messaging) newBus() *bus.Bus {
	return bus.New(bus.Options{
		Router:      !ms.process.HasNode(),
		Standalone:  !ms.process.HasProxy(),
		Restarted:   ms.process.HasNode() && ms.process.Local.State.HasRestarted(),
		Buffers:     ms.process.Buffers,
		Epoch:       ms.process.Users.Epoch,
		Starting:    ms.process.Starting,
		LastApplied: ms.visitLastApplied,
		Members:     ms.countedMembers,
		Self:        ms.ownID,
		Send: func(ctx context.Context, node string, body []byte) ([]byte, error) {
			return ms.process.Cluster.ForwardTo(ctx, node, &wire.Request{Op: wire.OpExchange, Body: body})
		},
		Leads:      func(partition int) bool { return ms.process.Local.Partitions.Leads(partition) },
		Deliver:    func(m *wire.Message) { ms.Hub.Publish(pubsub.Kind(m.Kind), m.Channel, m.Payload, 0) },
		Receivers:  func(m *wire.Message) int { return ms.Hub.Receivers(pubsub.Kind(m.Kind), m.Channel) },
		Disconnect: ms.disconnectSubscribers,
	})
}

// countedMembers returns the nodes that count toward a majority. A router's topology does not show
// which nodes are excluded, so its list has no epoch, and the first reply from a node replaces it.
func (ms *Messaging) countedMembers(ctx context.Context) (counted wire.Members, err error) {
	if !ms.process.HasNode() {
		members, err := ms.process.Cluster.Members(ctx)
		for _, m := range members {
			counted.IDs = append(counted.IDs, m.ID)
			if m.Sick {
				counted.Sick = append(counted.Sick, m.ID)
			}
		}
		return counted, err
	}
	topology, _ := ms.process.Local.Topology()
	counted = wire.Members{Epoch: topology.Epoch, IDs: make([]string, 0, len(topology.Nodes))}
	for _, node := range topology.Nodes {
		if !node.Excluded {
			counted.IDs = append(counted.IDs, node.ID)
		}
		if node.Sick {
			counted.Sick = append(counted.Sick, node.ID)
		}
	}
	return counted, nil
}

// ownID returns the ID of this node or router.
func (ms *Messaging) ownID() string {
	id, _ := ms.process.Identity()
	return id
}

// visitLastApplied calls visit with the last log entry that this node has applied in each partition.
func (ms *Messaging) visitLastApplied(visit func(partition int, index, term uint64)) {
	for partition := range ms.process.PartitionCount() {
		index, term := ms.process.Local.Partitions.LastApplied(partition)
		visit(partition, index, term)
	}
}

// disconnectSubscribers closes all subscribers' connections. The bus calls it when they may have
// missed a message.
func (ms *Messaging) disconnectSubscribers() { ms.disconnect(ms.Hub.Subscribers()) }

// disconnect closes the connections of the given subscribers, which may have missed a message.
func (ms *Messaging) disconnect(subscribers map[uint64]bool) {
	for _, ses := range ms.connections.Open() {
		if subscribers[ses.ID] {
			// No message may follow the gap, but the client may still be owed replies.
			ses.Messages.stopped.Store(true)
			ses.LoadFrontEnd().Interrupt(MissedMessages)
		}
	}
}

// PublishHere delivers a message on a standalone node and returns the number of receivers. position
// is the end of the publisher's earlier writes in the write-ahead log. Subscribers receive the
// message only once that position is safe (synced as the fsync setting requires), so that a message
// never announces a write that could still be lost.
func (ms *Messaging) PublishHere(m wire.Message, position uint64) int {
	return ms.Hub.Publish(pubsub.Kind(m.Kind), m.Channel, m.Payload, position) + ms.Bus.Record(m, position)
}

// PublishAndWait publishes a message to the whole cluster and returns the number of receivers. The
// message is ordered after every message that was acknowledged before the call, regardless of which
// server published it. PublishAndWait retains m.
func (ms *Messaging) PublishAndWait(ctx context.Context, m wire.Message) (int64, error) {
	if ms.Bus.Fence(ctx) != nil {
		return 0, bus.ErrIsolated
	}
	for ms.Bus.Full() {
		if !timeutil.Sleep(ctx, RetryDelay) {
			return 0, ctx.Err()
		}
	}
	return bus.Wait(ctx, func(done bus.Done) { ms.Bus.Publish(m, done) })
}

// countTimeout limits how long CountReceivers waits. It is short because a script may be waiting
// for the count while other clients wait for the script's keys.
const countTimeout = 500 * time.Millisecond

// CountReceivers returns the number of clients, across all servers, that would receive m if it were
// published now. It blocks only on a router or on a node that is still starting. These have no
// subscription tables, so they query every node and omit the nodes that do not respond in time.
func (ms *Messaging) CountReceivers(ctx context.Context, m *wire.Message) int64 {
	if !ms.process.HasProxy() || (ms.process.HasNode() && !ms.process.Starting()) {
		return int64(ms.Bus.Receivers(m))
	}
	req := wire.Request{Op: wire.OpPublish, OpFlags: wire.PublishCount, Body: wire.AppendPublish(nil, m.Channel, "")}
	if m.Kind == wire.KindSharded {
		req.OpFlags |= wire.PublishShard
	}
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	replies, err := ms.process.Cluster.ForwardToAll(ctx, &req)
	if err != nil {
		return int64(ms.Bus.Receivers(m))
	}
	var sum int64
	for _, reply := range replies {
		if n, err := wire.DecodeInt(reply); err == nil {
			sum += n
		}
	}
	return sum
}
