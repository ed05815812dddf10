package members

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/transport"
	"github.com/prakashpandey/vegadb/internal/node/peers"
)

// joinReply is the answer to peers.CallJoin.
type joinReply struct {
	verdict
	// Replica is the id of the new node's meta group replica.
	Replica uint64     `json:"replica"`
	Peers   []peerInfo `json:"peers"`
}

// lostDataText is a part of the message that refuses a node which is already a voter. The joining
// node searches for this text, so it belongs to the peer protocol.
const lostDataText = "comes as if it had never been here"

type peerInfo struct {
	ID       ring.NodeID `json:"id"`
	PeerAddr string      `json:"peer_addr"`
}

// Join makes this node a member, and waits until it has the cluster's state. The loop must be running.
func (m *Member) Join(ctx context.Context) error {
	body, err := json.Marshal(meta.Join{
		Cluster:    m.Dir.Cluster,
		Partitions: m.Dir.Partitions,
		Node:       m.Network.Describe(),
	})
	if err != nil {
		return err
	}
	for {
		reply, err := m.requestJoin(ctx, body)
		if err != nil {
			return err
		}
		if reply != nil {
			if err := m.startMetaReplica(reply); err != nil {
				return err
			}
		}
		if m.awaitState(ctx) {
			return ctx.Err()
		}
	}
}

// startMetaReplica creates the replica of the meta group that the cluster has assigned to this node, unless an
// earlier reply has. The group's leader then sends the cluster's state.
func (m *Member) startMetaReplica(reply *joinReply) error {
	for _, p := range reply.Peers {
		m.Peers.SetJoined(p.ID, p.PeerAddr)
	}
	return m.OnLoop(func() error {
		if _, exists := m.Loop.Host().Has(0); exists {
			return nil
		}
		return m.Meta.Start(raftgroup.RaftConfig{Hard: raftgroup.HardState{Replica: reply.Replica}})
	})
}

// joinedMeanwhile reports whether an earlier request to join has succeeded after all. This node's
// replica of the meta group can become a voter while a later request is in flight, and that request
// is then refused. A node that has lost its data has no such replica.
func (m *Member) joinedMeanwhile(ctx context.Context) bool {
	here := false
	return m.Loop.DoAndWait(func() { _, here = m.Loop.Host().Has(0) }) && here && m.awaitState(ctx)
}

// awaitState waits for a while for the cluster's state. It returns true if waiting must end.
func (m *Member) awaitState(ctx context.Context) bool {
	waiting, cancel := context.WithTimeout(ctx, peers.CallTimeout)
	defer cancel()
	for m.Meta.View() == nil {
		if !timeutil.Sleep(waiting, joinPause/10) {
			return ctx.Err() != nil
		}
	}
	return true
}

// maxConflicts is how often a joining node retries, every 5 s, while a member at the same address
// counts as up. That member can be the node's own previous run. The limit counts attempts and not
// time, because a cluster without a majority cannot mark a node as down.
const maxConflicts = 4

// requestJoin asks each --join address once. If it returns nil without an error, try again.
func (m *Member) requestJoin(ctx context.Context, body []byte) (*joinReply, error) {
	for _, addr := range m.Seeds {
		if addr == m.Network.PeerAddr() {
			continue // skip this node's own address
		}
		b, err := call(ctx, m.Network.Transport, addr, peers.CallJoin, body)
		if err != nil {
			m.Logger.Warn("cannot join yet", "seed", addr, "err", err)
			// A seed that is new itself has no cluster yet. Search.Find has already detected seeds
			// of another cluster.
			refused, ok := errors.AsType[*transport.RefusedError](err)
			if ok && refused.Code != transport.WrongCluster && refused.Code != transport.Busy {
				return nil, err
			}
			continue
		}
		var reply joinReply
		if err := json.Unmarshal(b, &reply); err != nil {
			return nil, fmt.Errorf("join by %s: %w", addr, err)
		}
		switch {
		case reply.OK:
			return &reply, nil
		case reply.Conflict && m.conflicts < maxConflicts:
			m.conflicts++
			m.Logger.Warn("cannot join yet", "seed", addr, "err", reply.Text)
		case strings.Contains(reply.Text, lostDataText) && m.joinedMeanwhile(ctx):
			m.Logger.Info("this node has caught up while it asked to join again", "seed", addr)
		default:
			return nil, fmt.Errorf("the cluster does not take this node in: %s", reply.Text)
		}
		return nil, nil
	}
	return nil, nil
}
