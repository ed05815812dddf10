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

// This file contains the new node's side of joining a cluster (admit.go has the other side). The
// node sends a join request to its seeds, the addresses given with --join. The reply assigns it a
// replica of the meta group. The node starts that replica, and has joined once the group's leader
// has sent it the cluster's state.

// joinReply is the reply to peers.CallJoin.
type joinReply struct {
	verdict
	// Replica is the ID of the new node's meta group replica.
	Replica uint64     `json:"replica"`
	Peers   []peerInfo `json:"peers"`
}

// lostDataText appears in the message that rejects a node which is already a voter. The joining
// node searches for this text, so it is part of the peer protocol and must not change.
const lostDataText = "comes as if it had never been here"

type peerInfo struct {
	ID       ring.NodeID `json:"id"`
	PeerAddr string      `json:"peer_addr"`
}

// Join asks the seeds to admit this node, and waits until it has received the cluster's state. The
// Raft loop must already be running.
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
		// If the state does not arrive in time, send the request again. ctx.Err is nil if it did
		// arrive.
		if m.awaitState(ctx) {
			return ctx.Err()
		}
	}
}

// startMetaReplica creates the meta group replica that the cluster has assigned to this node,
// unless it was already created after an earlier reply. The group's leader then sends it the
// cluster's state.
func (m *Member) startMetaReplica(reply *joinReply) error {
	for _, p := range reply.Peers {
		m.Peers.SetJoined(p.ID, p.PeerAddr)
	}
	return m.OnLoop(func() error {
		// Group 0 is the meta group.
		if _, exists := m.Loop.Host().Has(0); exists {
			return nil
		}
		return m.Meta.Start(raftgroup.RaftConfig{Hard: raftgroup.HardState{Replica: reply.Replica}})
	})
}

// alreadyJoined reports whether an earlier join request turned out to be successful. This node's
// meta group replica can be promoted to a voter while a later request is in flight, and that
// request is then rejected as if the node had lost its data. A node that really has lost its data
// does not have a replica.
func (m *Member) alreadyJoined(ctx context.Context) bool {
	hasReplica := false
	return m.Loop.DoAndWait(func() { _, hasReplica = m.Loop.Host().Has(0) }) && hasReplica && m.awaitState(ctx)
}

// awaitState waits up to peers.CallTimeout for the cluster's state. It returns true if the state
// has arrived or ctx was canceled, and false if it timed out.
func (m *Member) awaitState(ctx context.Context) bool {
	waitCtx, cancel := context.WithTimeout(ctx, peers.CallTimeout)
	defer cancel()
	for m.Meta.View() == nil {
		if !timeutil.Sleep(waitCtx, joinPause/10) {
			return ctx.Err() != nil
		}
	}
	return true
}

// maxConflicts is the number of times that a joining node retries, at 5 s intervals, while the
// cluster considers a member with the same address to be up. That member may be the node's own
// previous process. We limit attempts rather than time, because a cluster that has lost its quorum
// cannot mark a node as down.
const maxConflicts = 4

// requestJoin sends a join request to each responsive seed in turn, until one replies. If it returns
// neither a reply nor an error, the caller should retry.
func (m *Member) requestJoin(ctx context.Context, body []byte) (*joinReply, error) {
	for seed := range askSeeds(ctx, m.Network.Transport, m.Seeds, m.Network.PeerAddr()) {
		addr := seed.addr
		// The handshake of the query has delivered the users.
		if m.MayJoin != nil {
			if err := m.MayJoin(); err != nil {
				return nil, err
			}
		}
		var b []byte
		err := seed.err
		if err == nil {
			b, err = call(ctx, m.Network.Transport, addr, peers.CallJoin, body)
		}
		if err != nil {
			m.Logger.Warn("cannot join yet", "seed", addr, "err", err)
			// WrongCluster is not fatal here. It means that the seed is itself a new node without a
			// cluster, because Search.Find has already ruled out seeds that belong to another
			// cluster.
			rejected, ok := errors.AsType[*transport.RejectedError](err)
			if ok && rejected.Code != transport.WrongCluster && rejected.Code != transport.Busy {
				return nil, err
			}
			continue
		}
		var reply joinReply
		if err := json.Unmarshal(b, &reply); err != nil {
			return nil, fmt.Errorf("invalid join reply from %s: %w", addr, err)
		}
		switch {
		case reply.OK:
			return &reply, nil
		case reply.Conflict && m.conflicts < maxConflicts:
			m.conflicts++
			m.Logger.Warn("cannot join yet", "seed", addr, "err", reply.Text)
		case strings.Contains(reply.Text, lostDataText) && m.alreadyJoined(ctx):
			m.Logger.Info("an earlier join request succeeded, and this node has caught up", "seed", addr)
		default:
			return nil, fmt.Errorf("the cluster rejected this node: %s", reply.Text)
		}
		return nil, nil
	}
	return nil, nil
}
