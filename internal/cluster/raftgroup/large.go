package raftgroup

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file implements two optimizations for large entries: they are sent without being copied, and
// very large entries are not retransmitted while they are still in flight.
//
// While Raft is probing a follower's log, it resends the append for every heartbeat response, which
// is ten times per second. A 64 MiB entry takes five seconds to send at 100 Mbit/s, so the
// duplicates would saturate the connection for minutes. A large append is therefore not resent
// until the follower responds to it, the connection is lost, or a timeout expires.

const (
	// UncopiedBytes is the minimum entry size that is sent with Transport.SendLarge. Doing so
	// avoids two copies, but requires a separate frame and an extra system call.
	UncopiedBytes = 32 << 10

	largeEntry = 1 << 20 // in bytes; Raft sends such an entry in its own message
	// largeTimeoutMs and slowestBytesPerMs determine how long a large append may be in flight
	// before it is presumed lost.
	largeTimeoutMs    = 5000
	slowestBytesPerMs = 1 << 10
)

// largeAppends tracks a leader's in-flight large appends.
type largeAppends []largeAppend

// largeAppend is a large entry in flight to another replica.
type largeAppend struct {
	node        ring.NodeID
	to          uint64
	index, term uint64
	until       int64 // when it is presumed lost, on the host's clock
}

// LargeMessage is a message that contains at least one entry of UncopiedBytes or more. Such entries
// are sent by reference, because copying them would take longer than all of the loop's other work.
type LargeMessage struct {
	Node  ring.NodeID
	After int // offset in Effects.Out[Node] at which to send it
	// Parts, when concatenated, are the message as AppendMessage would encode it. Some parts alias
	// log entries, so they must not be modified.
	Parts [][]byte
}

// addLarge adds m to the effects as a LargeMessage. Headers and small entries are copied into new
// parts, and each large entry becomes a part of its own.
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
	// Fill in the length prefix, which does not count its own four bytes.
	le.PutUint32(parts[0], uint32(size-4))
	fx.Large = append(fx.Large, LargeMessage{node, len(fx.Out[node]), parts})
}

func isUncopied(e *raftpb.Entry) bool { return len(e.Data) >= UncopiedBytes }

// isLarge reports whether m is an append that consists of a single entry of at least largeEntry
// bytes.
func isLarge(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgApp && len(m.GetEntries()) == 1 && len(m.GetEntries()[0].GetData()) >= largeEntry
}

// begin records that the large append m is being sent. It returns false if the same entry is
// already in flight to that follower.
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

// drop discards the large appends to node after its connection is lost.
func (all *largeAppends) drop(node ring.NodeID) {
	*all = slices.DeleteFunc(*all, func(l largeAppend) bool { return l.node == node })
}
