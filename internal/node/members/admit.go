package members

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/nodeapi"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file contains the existing member's side of joining (join.go has the new node's side). A new
// node first asks for the cluster's identity (handleInfo), and then asks to join (handleJoin). The
// member admits it by proposing the request to the meta group, the Raft group that stores the list
// of members.

// handleInfo returns this cluster's identity to another node. A new node makes this call first, so
// a node that runs too old a version is rejected before it can ask to join.
func (m *Member) handleInfo(context.Context, []byte) ([]byte, error) {
	if err := m.checkCanAdmit(); err != nil {
		return nil, err
	}
	return json.Marshal(clusterInfo{
		Cluster: m.Dir.Cluster, Partitions: m.Dir.Partitions, Node: m.Network.Self(),
		Import: m.Meta.View().Setting(metagroup.SettingImport),
	})
}

// handleJoin handles a node's request to join. It proposes the request to the meta group, and
// replies with the ID of the node's meta group replica and the addresses of all members.
func (m *Member) handleJoin(ctx context.Context, op *meta.Join) (any, error) {
	if err := m.checkCanAdmit(); err != nil {
		return nil, err
	}
	// Boot identifies one run of a node's process, so a different Boot means that the request comes
	// from another process with the same node ID.
	existing := m.Meta.View().Member(op.Node.ID)
	if existing != nil && existing.Boot != op.Node.Boot && m.Peers.Alive(existing.ID, existing.Boot) {
		// A running member already has this ID. If the address is also the same, the node was
		// restarted while joining, so report a conflict, which makes it retry.
		return joinReply{verdict: verdict{Conflict: existing.PeerAddr == op.Node.PeerAddr, Text: fmt.Sprintf(
			"node %s has the same ID and is running at %s; if this data directory is a copy of that "+
				"node's, start with a new, empty one instead",
			m.Meta.NameOf(existing.ID), existing.PeerAddr)}}, nil
	}
	if group, voter := findVote(m.Meta.View(), op.Node.ID); voter {
		return joinReply{verdict: verdict{Text: fmt.Sprintf(
			"node %v is already a voter in group %d, but "+lostDataText+
				": its data directory has lost its contents; remove the node from the cluster, then start "+
				"it with a new, empty data directory",
			m.Meta.NameOf(op.Node.ID), group)}}, nil
	}
	// From here on, other nodes rely on this node's votes, so it must never start without its log.
	if err := m.markHadPeers(ctx); err != nil {
		return nil, err
	}
	result, err := m.Meta.Propose(ctx, op)
	if err != nil {
		return nil, err
	}
	reply := joinReply{verdict: verdictOf(result)}
	if reply.OK {
		m.Logger.Info("admitted a node to the cluster",
			"node", op.Node.ID, "peerAddr", op.Node.PeerAddr, "proof", m.Network.Admission)
	}
	view := m.Meta.View()
	// view.Meta is the placement of the meta group itself. Target lists the replicas that the group
	// should have.
	for _, r := range view.Meta.Target {
		if r.Node == op.Node.ID {
			reply.Replica = r.ID
		}
	}
	for _, member := range view.Members {
		reply.Peers = append(reply.Peers, peerInfo{member.ID, member.PeerAddr})
	}
	return reply, nil
}

// findVote reports whether node is a voter in any group, and returns the first such group. A node
// becomes a voter only after its replica has caught up and stored its hard state on disk. A voter
// that asks to join as a new node must therefore have lost its data.
func findVote(view *meta.State, node ring.NodeID) (group int, voter bool) {
	// Group 0 is the meta group, and one group per partition follows.
	for group = range len(view.Placements) + 1 {
		if slices.Contains(view.Group(uint64(group)).Voters(), node) {
			return group, true
		}
	}
	return 0, false
}

// checkCanAdmit returns an error if this node is the only member and its disk is full, because a
// proposal to admit another node would just time out.
func (m *Member) checkCanAdmit() error {
	if len(m.Meta.View().Members) > 1 {
		return nil
	}
	return m.checkLogSpace()
}

// markHadPeers durably records that other nodes rely on this one. It syncs the log first, so that
// the hard state of the meta group replica reaches the disk before the marker does. If only the
// marker survived a crash, the next startup would report a corrupt log.
func (m *Member) markHadPeers(ctx context.Context) error {
	if m.Dir.HadPeers() {
		return nil
	}
	if err := m.checkLogSpace(); err != nil {
		return err
	}
	if err := m.SyncLog(ctx); err != nil {
		return err
	}
	return m.Dir.MarkHadPeers()
}

// checkLogSpace returns an error wrapping wal.ErrNoSpace if any group has records that are waiting
// for space in the log.
func (m *Member) checkLogSpace() error {
	backlogged := false
	// Wait for two iterations of the loop. The first creates the record, and the second appends it
	// unless the disk is full.
	for range 2 {
		if !m.Loop.DoAndWait(func() { backlogged = m.Loop.HasBacklog() }) {
			return nodeapi.ErrClosed
		}
	}
	if backlogged {
		return fmt.Errorf("this node cannot serve other nodes until it has stored its own state: %w", wal.ErrNoSpace)
	}
	return nil
}

// recordPeersJoined raises the meta group's low watermark, the index that its log must reach at the
// next startup, to an index at which the cluster had other members. Without this record, a log that
// lost its tail could look like the log of a founding node that never had peers. It returns true
// once there is nothing left to record.
func (m *Member) recordPeersJoined(ctx context.Context) bool {
	view := m.Meta.View()
	if !m.Dir.Joined.IsZero() {
		return true // a node that joined cannot be mistaken for a founder
	}
	if len(view.Members) == 1 {
		return false
	}
	// All applied entries have already been appended, so the sync covers view.Index.
	err := m.SyncLog(ctx)
	if err == nil {
		err = m.Dir.SetLowWatermarks(map[uint32]uint64{0: view.Index})
	}
	if err != nil && ctx.Err() == nil {
		m.Logger.Warn("failed to record that the cluster has other members; will retry", "err", err)
	}
	return err == nil
}
