package raftgroup

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// Effects describes the I/O that a Host needs its caller to perform, much like Ready in etcd/raft,
// but for all groups together. Work fills it in. The caller performs the actions and then calls
// Reset.
//
// A Host runs all of a node's Raft groups, but performs no I/O itself, so that tests can drive it
// deterministically. Host.Work is the method that processes its pending events.
type Effects struct {
	// Records must be appended to the log in order. Batch is the number to pass to Persisted once
	// they are durable, or zero if there are no records. Sync is set if the records require an
	// fsync regardless of the policy, because they include a new term, a vote, an installed
	// snapshot, or an entry for which replica.mustSync is true.
	Records []wal.Record
	Batch   uint64
	Sync    bool
	// Out holds the encoded messages to send to each node. DecodeMessages decodes them.
	Out map[ring.NodeID][]byte
	// Large holds the messages that contain large entries, in sending order.
	Large []LargeMessage
	// Snapshots lists the snapshots to send, and Installs lists the received snapshots to load.
	Snapshots []SendSnapshot
	Installs  []Install
	// Read, if not nil, is a disk read to run in the background.
	Read *LogRead
	// Changed lists the groups whose role, leader or configuration has changed.
	Changed []uint32
}

// SendSnapshot asks the caller to send the group's state to a replica that needs entries which are
// no longer in the log. The caller reports the result with Host.SnapshotSent.
type SendSnapshot struct {
	Group      uint32
	To         uint64
	Node       ring.NodeID
	Term, From uint64 // the leader's term and replica ID
	// First is the lowest acceptable index for the snapshot. From this index on, the log is
	// available and the configuration includes the recipient.
	First uint64
}

// Install asks the caller to replace a group's state with a received snapshot and then call
// Host.Installed.
type Install struct {
	Group       uint32
	Index, Term uint64
}

// markChanged adds group to fx.Changed, unless it is already listed.
func (fx *Effects) markChanged(group uint32) {
	if !slices.Contains(fx.Changed, group) {
		fx.Changed = append(fx.Changed, group)
	}
}

// Reset clears fx so that it can be reused for the next call to Work.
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

// maxKeptOut is the capacity, in bytes, of the largest buffer in Effects.Out that Reset retains.
const maxKeptOut = 4 << 20

// add appends encoded messages to the output for node.
func (fx *Effects) add(node ring.NodeID, messages []byte) {
	fx.Out[node] = append(fx.Out[node], messages...)
}
