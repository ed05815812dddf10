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

// What a member does when another node wants to join.

// handleInfo returns the identity of this cluster to another node. This call comes first, so a node that is too old
// is refused before it can ask to join.
func (m *Member) handleInfo(context.Context, []byte) ([]byte, error) {
	if err := m.checkCanAdmit(); err != nil {
		return nil, err
	}
	return json.Marshal(clusterInfo{
		Cluster: m.Dir.Cluster, Partitions: m.Dir.Partitions, Node: m.Network.Self(),
		Import: m.Meta.View().Setting(metagroup.SettingImport),
	})
}

func (m *Member) handleJoin(ctx context.Context, op *meta.Join) (any, error) {
	if err := m.checkCanAdmit(); err != nil {
		return nil, err
	}
	known := m.Meta.View().Member(op.Node.ID)
	if known != nil && known.Boot != op.Node.Boot && m.Peers.Alive(known.ID, known.Boot) {
		// At the same address, the node was restarted while it joined.
		return joinReply{verdict: verdict{Conflict: known.PeerAddr == op.Node.PeerAddr, Text: fmt.Sprintf(
			"the node %s has the same id, and is running at %s: is this a copy of its data directory? "+
				"Start it with a new one",
			m.Meta.NameOf(known.ID), known.PeerAddr)}}, nil
	}
	if group, voter := findVote(m.Meta.View(), op.Node.ID); voter {
		return joinReply{verdict: verdict{Text: fmt.Sprintf(
			"the node %v votes in group %d already, and "+lostDataText+": its data directory has lost what was in it; "+
				"remove that node from the cluster, and start it with a new, empty data directory",
			m.Meta.NameOf(op.Node.ID), group)}}, nil
	}
	// From now on, other nodes rely on this node's votes, so its log must not be lost.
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

// findVote reports whether a node has a vote in a group, and in which one. A node gets a vote only after its
// replica has caught up and has a hard state on disk. So if a node with a vote tries to join as a new one,
// it has lost its data.
func findVote(view *meta.State, node ring.NodeID) (group int, voter bool) {
	for group = range len(view.Placements) + 1 {
		if slices.Contains(view.Group(uint64(group)).Voters(), node) {
			return group, true
		}
	}
	return 0, false
}

// checkCanAdmit returns an error if this node is the only member and its disk is full. The proposal
// to admit another node would only time out.
func (m *Member) checkCanAdmit() error {
	if len(m.Meta.View().Members) > 1 {
		return nil
	}
	return m.checkAppended()
}

// markHadPeers makes it durable that other nodes rely on this one. Before that, it makes the hard state of
// the meta group's replica durable. With the marker but without the hard state, the next start would report
// a damaged log.
func (m *Member) markHadPeers(ctx context.Context) error {
	if m.Dir.HadPeers() {
		return nil
	}
	if err := m.checkAppended(); err != nil {
		return err
	}
	if err := m.SyncLog(ctx); err != nil {
		return err
	}
	return m.Dir.MarkHadPeers()
}

// checkAppended returns wal.ErrNoSpace if records of the groups wait for space in the log.
func (m *Member) checkAppended() error {
	waits := false
	for range 2 { // the first iteration creates the record; the second appends it, unless the disk is full
		if !m.Loop.DoAndWait(func() { waits = m.Loop.HasBacklog() }) {
			return nodeapi.ErrClosed
		}
	}
	if waits {
		return fmt.Errorf("other nodes cannot use this node before it has stored its state: %w", wal.ErrNoSpace)
	}
	return nil
}

// recordPeersJoined makes it durable that the meta group has reached the index at which other members joined. It
// returns true if no further check is needed. Without this marker, a log that has lost its end would look like the
// log of a first node that never had peers.
func (m *Member) recordPeersJoined(ctx context.Context) bool {
	view := m.Meta.View()
	if !m.Dir.Joined.IsZero() {
		return true // a node that has joined cannot be mistaken for a first node
	}
	if len(view.Members) == 1 {
		return false
	}
	// Everything that was applied has been appended to the log.
	err := m.SyncLog(ctx)
	if err == nil {
		err = m.Dir.SetLowWatermarks(map[uint32]uint64{0: view.Index})
	}
	if err != nil && ctx.Err() == nil {
		m.Logger.Warn("cannot store that the cluster has other members; will try again", "err", err)
	}
	return err == nil
}
