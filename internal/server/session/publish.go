package session

import (
	"context"
	"fmt"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/server/bus"
	"github.com/prakashpandey/vegadb/internal/server/pubsub"
)

// This file routes published messages to their subscribers. The hub (package pubsub) delivers a
// message to the clients of this process, and the bus (package bus) carries it between the servers
// of a cluster. A server is a node, which stores data, or a router, which only forwards requests.
// HasNode is false on a router, and HasProxy is false on a standalone node.

// ClusterVersion returns the cluster version that all nodes support, to the best of this process's
// knowledge.
func (s *Shared) ClusterVersion() clusterversion.Version { return s.versionGate().Current() }

func (s *Shared) versionGate() *clusterversion.Gate {
	if s.HasNode() && s.HasProxy() {
		return s.Cluster.Version()
	}
	return s.NodesVersion
}

// CheckArgumentCount returns an error if some node of the cluster could not decode a command with n
// arguments.
func (s *Shared) CheckArgumentCount(n int) error {
	if n <= wire.MaxArgsBeforeV6 {
		return nil
	}
	feature := fmt.Sprintf("a command with more than %d arguments", wire.MaxArgsBeforeV6)
	if err := s.versionGate().Check(feature, clusterversion.V6); err != nil {
		return wire.NewError(wire.InvalidArgument, err.Error()+"; nothing was executed")
	}
	return nil
}

// Starting reports whether this process is a node that has not yet caught up with the current state
// of its cluster.
func (s *Shared) Starting() bool { return s.HasNode() && (!s.Local.Ready() || !s.Users.Known()) }

// newBus creates the message bus and connects it to the hub and the cluster.
func (s *Shared) newBus() *bus.Bus {
	return bus.New(bus.Options{
		Router:      !s.HasNode(),
		Standalone:  !s.HasProxy(),
		Buffers:     s.Buffers,
		Epoch:       s.Users.Epoch,
		Starting:    s.Starting,
		LastApplied: s.visitLastApplied,
		Members:     s.countedMembers,
		Self:        s.ownID,
		Send: func(ctx context.Context, node string, body []byte) ([]byte, error) {
			return s.Cluster.ForwardTo(ctx, node, &wire.Request{Op: wire.OpExchange, Body: body})
		},
		Leads:      func(partition int) bool { return s.Local.Partitions.Leads(partition) },
		Deliver:    func(m *wire.Message) { s.Hub.Publish(pubsub.Kind(m.Kind), m.Channel, m.Payload, 0) },
		Receivers:  func(m *wire.Message) int { return s.Hub.Receivers(pubsub.Kind(m.Kind), m.Channel) },
		Disconnect: s.disconnectSubscribers,
	})
}

// countedMembers returns the nodes that count toward a majority. A router's topology does not show
// which nodes are excluded, so its list has no epoch, and the first reply from a node replaces it.
func (s *Shared) countedMembers(ctx context.Context) (counted wire.Members, err error) {
	if !s.HasNode() {
		members, err := s.Cluster.Members(ctx)
		for _, m := range members {
			counted.IDs = append(counted.IDs, m.ID)
			if m.Sick {
				counted.Sick = append(counted.Sick, m.ID)
			}
		}
		return counted, err
	}
	topology, _ := s.Local.Topology()
	counted = wire.Members{Epoch: topology.Epoch, IDs: make([]string, 0, len(topology.Nodes))}
	for _, node := range topology.Nodes {
		if !node.Excluded {
			counted.IDs = append(counted.IDs, node.ID)
		}
	}
	return counted, nil
}

// ownID returns the ID of this node or router.
func (s *Shared) ownID() string {
	id, _ := s.Identity()
	return id
}

// visitLastApplied calls visit with the last log entry that this node has applied in each partition.
func (s *Shared) visitLastApplied(visit func(partition int, index, term uint64)) {
	for partition := range s.PartitionCount() {
		index, term := s.Local.Partitions.LastApplied(partition)
		visit(partition, index, term)
	}
}

// disconnectSubscribers closes all subscribers' connections. The bus calls it when they may have
// missed a message.
func (s *Shared) disconnectSubscribers() {
	subscribers := s.Hub.Subscribers()
	for _, ses := range s.Sessions.Open() {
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
func (s *Shared) PublishHere(m wire.Message, position uint64) int {
	return s.Hub.Publish(pubsub.Kind(m.Kind), m.Channel, m.Payload, position) + s.Bus.Record(m, position)
}

// PublishAndWait publishes a message to the whole cluster and returns the number of receivers. The
// message is ordered after every message that was acknowledged before the call, regardless of which
// server published it. PublishAndWait retains m.
func (s *Shared) PublishAndWait(ctx context.Context, m wire.Message) (int64, error) {
	if s.Bus.Fence(ctx) != nil {
		return 0, bus.ErrIsolated
	}
	for s.Bus.Full() {
		if !timeutil.Sleep(ctx, RetryDelay) {
			return 0, ctx.Err()
		}
	}
	return bus.Wait(ctx, func(done bus.Done) { s.Bus.Publish(m, done) })
}

// countTimeout limits how long CountReceivers waits. It is short because a script may be waiting
// for the count while other clients wait for the script's keys.
const countTimeout = 500 * time.Millisecond

// CountReceivers returns the number of clients, across all servers, that would receive m if it were
// published now. It blocks only on a router or on a node that is still starting. These have no
// subscription tables, so they query every node and omit the nodes that do not respond in time.
func (s *Shared) CountReceivers(ctx context.Context, m *wire.Message) int64 {
	if !s.HasProxy() || (s.HasNode() && !s.Starting()) {
		return int64(s.Bus.Receivers(m))
	}
	req := wire.Request{Op: wire.OpPublish, OpFlags: wire.PublishCount, Body: wire.AppendPublish(nil, m.Channel, "")}
	if m.Kind == wire.KindSharded {
		req.OpFlags |= wire.PublishShard
	}
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	replies, err := s.Cluster.ForwardToAll(ctx, &req)
	if err != nil {
		return int64(s.Bus.Receivers(m))
	}
	var sum int64
	for _, reply := range replies {
		if n, err := wire.DecodeInt(reply); err == nil {
			sum += n
		}
	}
	return sum
}

// AwaitSafe blocks until the log is safe up to position, so that replies that depend on that
// position may be sent.
func (s *Shared) AwaitSafe(ctx context.Context, position uint64) error {
	for !s.Local.Safe(position) {
		if err := s.Local.Log.FlushLog(position); err != nil {
			return err
		}
		if !timeutil.Sleep(ctx, RetryDelay) {
			return ctx.Err()
		}
	}
	return nil
}
