package raftgroup

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Effects are the actions that the caller must execute after Work. Then it calls Reset.
type Effects struct {
	// Append Records to the log in order. Batch is their number for Persisted; 0: no records. If Sync is
	// set, they need an fsync under every policy, because they contain a term, a vote, an installed
	// snapshot, a configuration, or an entry of the meta group.
	Records []wal.Record
	Batch   uint64
	Sync    bool
	// Out holds the messages for each node, in the format of DecodeMessages.
	Out map[ring.NodeID][]byte
	// Large are messages with large entries, in the order in which they are to be sent.
	Large []LargeMessage
	// Snapshots are to be sent, Installs to be loaded.
	Snapshots []SendSnapshot
	Installs  []Install
	// Changed lists the groups whose role, leader or configuration has changed.
	Changed []uint32
}

// SendSnapshot asks the caller to send the group's state to a replica that is too far behind the log. The
// caller reports the result with SnapshotSent.
type SendSnapshot struct {
	Group      uint32
	To         uint64
	Node       ring.NodeID
	Term, From uint64 // term and id of the leader
	// First is the minimum index of the snapshot. From there on, the log is available, and the
	// configuration includes the replica.
	First uint64
}

// Install asks the caller to replace a group's state with a received snapshot, and to call Installed
// afterwards.
type Install struct {
	Group       uint32
	Index, Term uint64
}

func (fx *Effects) changed(group uint32) {
	if !slices.Contains(fx.Changed, group) {
		fx.Changed = append(fx.Changed, group)
	}
}

// Reset empties the effects for the next Work.
func (fx *Effects) Reset() {
	clear(fx.Records)
	fx.Records = fx.Records[:0]
	fx.Batch = 0
	fx.Sync = false
	for node, b := range fx.Out {
		if cap(b) > maxKeptOut {
			delete(fx.Out, node)
			continue
		}
		fx.Out[node] = b[:0]
	}
	clear(fx.Large)
	fx.Large = fx.Large[:0]
	fx.Snapshots = fx.Snapshots[:0]
	fx.Installs = fx.Installs[:0]
	fx.Changed = fx.Changed[:0]
}

const maxKeptOut = 4 << 20

// add appends encoded messages to those for a node.
func (fx *Effects) add(node ring.NodeID, messages []byte) {
	fx.Out[node] = append(fx.Out[node], messages...)
}

// send encodes a message to another replica, or requests that a snapshot be sent.
func (r *replica) send(m *raftpb.Message, fx *Effects) {
	if r.abstains(m) {
		return
	}
	if m.GetType() == raftpb.MsgHeartbeat {
		r.readContexts.record(m)
	}
	node, ok := r.nodeOf(m.GetTo())
	if !ok {
		return
	}
	if m.GetType() == raftpb.MsgSnap {
		r.pins[m.GetTo()] = r.log.offset
		fx.Snapshots = append(fx.Snapshots, SendSnapshot{
			Group: r.c.Group,
			To:    m.GetTo(),
			Node:  node,
			Term:  m.GetTerm(),
			From:  m.GetFrom(),
			First: max(r.log.offset, r.conf.Index),
		})
		return
	}
	if isPlainHeartbeat(m) {
		if !r.skipsHeartbeat(m) {
			r.host.heartbeats.add(node, r.c.Group, m)
		}
		return
	}
	if r.isForSpare(m) && !isLarge(m) {
		r.host.spare.add(node, r.c.Group, m)
		return
	}
	r.host.spare.release(node, r.host.now, fx)
	if !isLarge(m) {
		fx.Out[node] = AppendMessage(fx.Out[node], r.c.Group, m)
	} else if r.large.begin(node, m, r.host.now) {
		fx.addLarge(node, r.c.Group, m)
	}
}
