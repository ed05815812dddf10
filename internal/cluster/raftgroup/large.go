package raftgroup

import (
	"encoding/binary"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// While Raft probes how much of the log another replica has, it repeats an append with every answer
// to a heartbeat, ten times per second. An entry of 64 MiB takes five seconds at 100 Mbit/s: the
// copies would fill the connection for minutes. So a large append is sent once, until the other
// replica answers it, the connection is lost, or it must have failed.

const (
	largeEntry = 1 << 20 // bytes; Raft sends an entry of this size in a message of its own
	// largeTimeoutMs and slowestBytesPerMs bound how long a large append may take. After that it
	// counts as lost.
	largeTimeoutMs    = 5000
	slowestBytesPerMs = 1 << 10
)

// largeAppend is a large entry in flight to another replica.
type largeAppend struct {
	to          uint64
	index, term uint64
	until       int64 // on the host's clock: it counts as lost then
}

// LargeMessage is an append with a large entry. The entry is not copied, because the copy would
// take longer than all other work of the worker.
type LargeMessage struct {
	Node  ring.NodeID
	After int // its position among the bytes of Effects.Out for the node
	// Head and Data are the message as AppendMessage would encode it. Data belongs to the log and
	// must not be changed.
	Head, Data []byte
}

// sendLarge adds an append with one large entry to the effects.
func (r *Raft) sendLarge(node ring.NodeID, m *raftpb.Message, fx *Effects) {
	e := m.GetEntries()[0]
	head := AppendMessage(nil, r.c.Group, &raftpb.Message{
		Type: m.Type, To: m.To, From: m.From, Term: m.Term, LogTerm: m.LogTerm, Index: m.Index, Commit: m.Commit,
		Entries: []*raftpb.Entry{{Type: e.Type, Term: e.Term, Index: e.Index}},
	})
	head = binary.AppendUvarint(head[:len(head)-1], uint64(len(e.GetData()))) // in place of the length 0
	le.PutUint32(head, uint32(len(head)-4+len(e.GetData())))
	fx.Large = append(fx.Large, LargeMessage{node, len(fx.out(node)), head, e.GetData()})
}

// isLarge reports whether m is an append with one large entry.
func isLarge(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgApp && len(m.GetEntries()) == 1 && len(m.GetEntries()[0].GetData()) >= largeEntry
}

// isInFlight reports whether the large append m repeats one that is still in flight. Otherwise it
// records m.
func (r *Raft) isInFlight(m *raftpb.Message) bool {
	e := m.GetEntries()[0]
	at := slices.IndexFunc(r.large, func(l largeAppend) bool { return l.to == m.GetTo() && l.index == e.GetIndex() })
	if at >= 0 && r.large[at].term == e.GetTerm() && r.host.now < r.large[at].until {
		return true
	}
	l := largeAppend{
		m.GetTo(), e.GetIndex(), e.GetTerm(), r.host.now + largeTimeoutMs + int64(len(e.GetData()))/slowestBytesPerMs,
	}
	if at >= 0 {
		r.large[at] = l
	} else {
		r.large = append(r.large, l)
	}
	return false
}

// ackLarge removes the large appends that the answer m acknowledges or rejects.
func (r *Raft) ackLarge(m *raftpb.Message) {
	if len(r.large) == 0 || m.GetType() != raftpb.MsgAppResp {
		return
	}
	r.large = slices.DeleteFunc(r.large, func(l largeAppend) bool {
		return l.to == m.GetFrom() && (m.GetReject() || l.index <= m.GetIndex())
	})
}

// dropLarge removes the large appends to a node whose connection is lost.
func (r *Raft) dropLarge(node ring.NodeID) {
	r.large = slices.DeleteFunc(r.large, func(l largeAppend) bool {
		to, ok := r.nodeOf(l.to)
		return !ok || to == node
	})
}
