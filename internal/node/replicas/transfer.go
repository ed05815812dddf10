package replicas

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/peers"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file implements leadership transfers that are requested by an administrator or triggered by
// a graceful shutdown.

// transferRequest asks a partition's leader to transfer leadership to another node.
type transferRequest struct {
	Partition int         `json:"partition"`
	Node      ring.NodeID `json:"node"`
}

// Transfer makes node the leader of the partition with the given number, and pins the leadership
// there, which exempts it from automatic balancing for pinDuration. It returns once this node has
// learned of the new leader. changed is false if node was already the leader.
//
// A target node that is down or has no replica is reported as InvalidArgument rather than
// Unavailable. Clients retry Unavailable until their deadline, which would be pointless for a
// problem that only an operator can fix.
func (m *Mover) Transfer(ctx context.Context, number int, node ring.NodeID) (changed bool, err error) {
	if number >= len(m.Partitions.Present()) {
		return false, wire.Errorf(wire.InvalidArgument, "the partition number must be between 0 and %d",
			len(m.Partitions.Present())-1)
	}
	leads := func() bool {
		leader, _ := m.Leaders.Get(partition.GroupID(number))
		return leader == node
	}
	if leads() {
		return false, nil
	}
	// The node would hand the leadership straight back.
	if standing := m.Standing(node); standing.Held {
		return false, wire.Errorf(wire.InvalidArgument, "the node %v is held back from leading (cause: %v): "+
			"to lift that, run vega-client cluster avoid %[1]v --clear", m.Meta.NameOf(node), standing.Cause)
	}
	body, err := json.Marshal(transferRequest{number, node})
	if err != nil {
		return false, err
	}
	// Pin the leadership on the new leader first. Otherwise it would immediately transfer it back.
	pinCtx, cancel := context.WithTimeout(ctx, pinTimeout)
	defer cancel()
	if _, err := m.Network.CallNode(pinCtx, node, peers.CallPinLeader, body); err != nil {
		return false, wire.Errorf(wire.InvalidArgument, "the node %v is not responding, so it "+
			"cannot lead: %v", node, err)
	}
	leader := m.Leaders.Self()
	// Find the current leader. A nil error means that it is this node, and a NotLeaderError names
	// another.
	err = m.Partitions.Reader.Leader(m.Partitions.Partitions()[number])
	if redirect, ok := errors.AsType[*partition.NotLeaderError](err); ok {
		leader = redirect.Leader
	} else if err != nil {
		return false, err
	}
	if _, err := m.Network.CallNode(ctx, leader, peers.CallTransfer, body); err != nil {
		status := wire.Unavailable
		if strings.Contains(err.Error(), noVoterText) {
			status = wire.InvalidArgument
		}
		return false, wire.NewError(status, err.Error())
	}
	for deadline := time.Now().Add(peers.CallTimeout); !leads(); {
		if time.Now().After(deadline) {
			return false, wire.NewError(wire.Unavailable,
				"leadership was not transferred in time: check that the node has an up-to-date replica")
		}
		if !timeutil.Sleep(ctx, 10*time.Millisecond) {
			return false, ctx.Err()
		}
	}
	return true, nil
}

// pinTimeout is how long Transfer waits for the target node to respond. It is shorter than the
// default client timeout, so that the client receives the actual cause.
const pinTimeout = 2 * time.Second

// noVoterText is part of an error message from handleTransfer. Transfer matches on it, because
// errors cross the network only as text.
const noVoterText = "has no voting replica"

// decodeTransfer decodes and validates a transferRequest.
func (m *Mover) decodeTransfer(body []byte) (r transferRequest, err error) {
	if err := json.Unmarshal(body, &r); err != nil || r.Partition < 0 || r.Partition >= len(m.Partitions.Present()) {
		return r, fmt.Errorf("invalid transfer request: %.100s", body)
	}
	return r, nil
}

// handlePinLeader makes this node keep the leadership that it is about to receive, even if the
// placement prefers another replica.
func (m *Mover) handlePinLeader(body []byte) error {
	r, err := m.decodeTransfer(body)
	if err != nil {
		return err
	}
	return m.OnLoop(func() error {
		m.Gossip.ResetLinkBackoff() // trust the operator that the network has been repaired
		m.pinLeader(partition.GroupID(r.Partition))
		return nil
	})
}

// pinLeader suspends leadership balancing for a group for pinDuration. It must run on the Raft
// loop.
func (m *Mover) pinLeader(group uint32) {
	m.Steps.PinLeader(group, time.Now().Add(pinDuration))
}

// handleTransfer starts transferring the leadership of a partition that this node leads. The new
// leader keeps it for pinDuration.
func (m *Mover) handleTransfer(body []byte) error {
	r, err := m.decodeTransfer(body)
	if err != nil {
		return err
	}
	group := partition.GroupID(r.Partition)
	return m.OnLoop(func() error {
		st, ok := m.Loop.Host().Status(group)
		if !ok || !st.Leads {
			return fmt.Errorf("this node does not lead partition %d", r.Partition)
		}
		loading := map[uint64]bool{}
		m.Loop.Host().Progress(group, func(p raftgroup.Progress) { loading[p.ID] = p.Loading })
		for _, rep := range st.Conf.Replicas() {
			if rep.Node == r.Node && loading[rep.ID] {
				return fmt.Errorf("node %v is still loading partition %d: see vega-client cluster status",
					r.Node, r.Partition)
			}
			if rep.Node == r.Node && rep.Role == raftgroup.Voter {
				m.pinLeader(group)
				m.transfer(group, rep.ID)
				return nil
			}
		}
		return fmt.Errorf("node %v %s of partition %d", r.Node, noVoterText, r.Partition)
	})
}

// pinDuration is how long leadership stays on a node that an operator has chosen.
const pinDuration = time.Minute

// handOverTimeout limits how long HandOver waits.
const handOverTimeout = 5 * time.Second

// HandOver transfers the leadership of all groups to other nodes before a shutdown, so that clients
// do not have to wait for elections. It returns when the transfers are complete, when no other node
// can take over (for example because all nodes are shutting down), or after handOverTimeout.
func (m *Mover) HandOver(ctx context.Context) {
	// With this flag set, the node declines leadership, so the regular maintenance passes perform
	// the transfers. The loop below only triggers passes and waits.
	m.Loop.Do(func() { m.Gossip.SetFlag(peers.Stopping, true) })
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	for {
		remaining := 0
		if !m.Loop.DoAndWait(func() {
			m.schedule.force()
			remaining = m.countTransferable()
		}) || remaining == 0 {
			return
		}
		if !timeutil.Sleep(ctx, 10*time.Millisecond) {
			m.Logger.Warn("leadership transfer timed out; the other nodes will hold elections", "groups", remaining)
			return
		}
	}
}

// countTransferable counts the groups that this node leads and that another node could take over.
// It must run on the Raft loop.
func (m *Mover) countTransferable() (count int) {
	m.Loop.Host().Groups(func(group uint32) {
		st, ok := m.Loop.Host().Status(group)
		if !ok || !st.Leads {
			return
		}
		eligible := map[uint64]bool{}
		m.Loop.Host().Progress(group, func(p raftgroup.Progress) { eligible[p.ID] = p.CaughtUp && !p.Learner })
		if slices.ContainsFunc(st.Conf.Replicas(), func(r raftgroup.Replica) bool {
			return eligible[r.ID] && !m.peerDeclinesLeadership(r.Node)
		}) {
			count++
		}
	})
	return count
}
