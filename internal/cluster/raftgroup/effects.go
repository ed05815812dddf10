package raftgroup

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Effects are the actions that the caller must execute after Work. Then it calls Reset.
type Effects struct {
	// Append Records to the log in order. Batch is their number for Persisted; 0: no records. If Sync is
	// set, they need an fsync under every policy, because they contain a term, a vote, an installed
	// snapshot, or an entry for which replica.mustSync holds.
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
	// Read is to be run in the background, unless it is nil.
	Read *LogRead
	// Changed lists the groups whose role, leader or configuration has changed.
	Changed []uint32
}

// SendSnapshot asks the caller to send the group's state to a replica whose entries the log no longer has. The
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
	fx.Records = emptied(fx.Records)
	fx.Batch = 0
	fx.Sync = false
	for node, b := range fx.Out {
		if cap(b) > maxKeptOut {
			delete(fx.Out, node)
			continue
		}
		fx.Out[node] = b[:0]
	}
	fx.Large = emptied(fx.Large)
	fx.Snapshots = fx.Snapshots[:0]
	fx.Installs = fx.Installs[:0]
	fx.Read = nil
	fx.Changed = fx.Changed[:0]
}

const maxKeptOut = 4 << 20

// add appends encoded messages to those for a node.
func (fx *Effects) add(node ring.NodeID, messages []byte) {
	fx.Out[node] = append(fx.Out[node], messages...)
}
