package raftgroup

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Optimisation: a large entry is not copied, and a very large one is not sent again while it is on its way.
//
// While Raft probes how much of the log another replica has, it repeats an append with every answer
// to a heartbeat, ten times per second. An entry of 64 MiB takes five seconds at 100 Mbit/s: the
// copies would fill the connection for minutes. So a large append is sent once, until the other
// replica answers it, the connection is lost, or it must have failed.

const (
	// UncopiedBytes is the size from which data goes to Transport.SendLarge. That saves two copies,
	// and costs a frame of its own and a system call.
	UncopiedBytes = 32 << 10

	largeEntry = 1 << 20 // bytes; Raft sends an entry of this size in a message of its own
	// largeTimeoutMs and slowestBytesPerMs bound how long a large append may take. After that it
	// counts as lost.
	largeTimeoutMs    = 5000
	slowestBytesPerMs = 1 << 10
)

// largeAppends are those of one leader.
type largeAppends []largeAppend

// largeAppend is a large entry in flight to another replica.
type largeAppend struct {
	node        ring.NodeID
	to          uint64
	index, term uint64
	until       int64 // on the host's clock: it counts as lost then
}

// LargeMessage is a message with at least one entry of UncopiedBytes. Such entries are not copied,
// because that would take longer than all other work of the loop.
type LargeMessage struct {
	Node  ring.NodeID
	After int // its position among the bytes of Effects.Out for the node
	// Parts are the message as AppendMessage would encode it. Some belong to the log, so they must
	// not be changed.
	Parts [][]byte
}

// addLarge adds a LargeMessage to the effects.
func (fx *Effects) addLarge(node ring.NodeID, group uint32, m *raftpb.Message) {
	var parts [][]byte
	copied := appendMessageHead(nil, group, m)
	for _, e := range m.GetEntries() {
		copied = appendEntryHead(copied, e)
		if isUncopied(e) {
			parts = append(parts, copied, e.Data)
			copied = nil
		} else {
			copied = append(copied, e.Data...)
		}
	}
	parts = append(parts, copied)
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	le.PutUint32(parts[0], uint32(size-4))
	fx.Large = append(fx.Large, LargeMessage{node, len(fx.Out[node]), parts})
}

func isUncopied(e *raftpb.Entry) bool { return len(e.Data) >= UncopiedBytes }

// isLarge reports whether m is an append with one entry of largeEntry bytes.
func isLarge(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgApp && len(m.GetEntries()) == 1 && len(m.GetEntries()[0].GetData()) >= largeEntry
}

// begin records the large append m, and returns false if it repeats one that is still in flight.
func (all *largeAppends) begin(node ring.NodeID, m *raftpb.Message, now int64) bool {
	e := m.GetEntries()[0]
	same := func(l largeAppend) bool { return l.to == m.GetTo() && l.index == e.GetIndex() }
	if at := slices.IndexFunc(*all, same); at >= 0 && (*all)[at].term == e.GetTerm() && now < (*all)[at].until {
		return false
	}
	until := now + largeTimeoutMs + int64(len(e.GetData()))/slowestBytesPerMs
	*all = append(slices.DeleteFunc(*all, same), largeAppend{node, m.GetTo(), e.GetIndex(), e.GetTerm(), until})
	return true
}

// acknowledge removes the large appends that the message m acknowledges or rejects.
func (all *largeAppends) acknowledge(m *raftpb.Message) {
	if len(*all) > 0 && m.GetType() == raftpb.MsgAppResp {
		*all = slices.DeleteFunc(*all, func(l largeAppend) bool {
			return l.to == m.GetFrom() && (m.GetReject() || l.index <= m.GetIndex())
		})
	}
}

// drop removes the large appends to a node whose connection is lost.
func (all *largeAppends) drop(node ring.NodeID) {
	*all = slices.DeleteFunc(*all, func(l largeAppend) bool { return l.node == node })
}
