package replica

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
	// largePatienceMs and slowestBytesPerMs bound how long a large append may take. After that it
	// counts as lost.
	largePatienceMs   = 5000
	slowestBytesPerMs = 1 << 10
)

// largeAppend is a large entry on its way to another replica.
type largeAppend struct {
	to          uint64
	index, term uint64
	until       int64 // on the host's clock: it counts as lost then
}

// LargeMessage is an append with a large entry. The entry is not copied: on the way from a worker
// to the network that would take longer than anything else that it does.
type LargeMessage struct {
	Node  ring.NodeID
	After int // it follows so many bytes of Effects.Out for the node
	// Head and Data are the message as AppendMessage would encode it. Data belongs to the log and
	// must not be changed.
	Head, Data []byte
}

// sendLarge gives out an append with one large entry.
func (r *Raft) sendLarge(node ring.NodeID, m *raftpb.Message, fx *Effects) {
	e := m.GetEntries()[0]
	head := AppendMessage(nil, r.c.Group, &raftpb.Message{
		Type: m.Type, To: m.To, From: m.From, Term: m.Term, LogTerm: m.LogTerm, Index: m.Index, Commit: m.Commit,
		Entries: []*raftpb.Entry{{Type: e.Type, Term: e.Term, Index: e.Index}},
	})
	head = binary.AppendUvarint(head[:len(head)-1], uint64(len(e.GetData()))) // in place of the length 0
	binary.LittleEndian.PutUint32(head, uint32(len(head)-4+len(e.GetData())))
	fx.Large = append(fx.Large, LargeMessage{node, len(fx.out(node)), head, e.GetData()})
}

// isLarge reports whether m is an append with one large entry.
func isLarge(m *raftpb.Message) bool {
	return m.GetType() == raftpb.MsgApp && len(m.GetEntries()) == 1 && len(m.GetEntries()[0].GetData()) >= largeEntry
}

// underWay reports whether m, which is large, repeats an append that is still on its way. If m is a
// new one, it is remembered.
func (r *Raft) underWay(m *raftpb.Message) bool {
	e := m.GetEntries()[0]
	at := slices.IndexFunc(r.large, func(l largeAppend) bool { return l.to == m.GetTo() && l.index == e.GetIndex() })
	if at >= 0 && r.large[at].term == e.GetTerm() && r.host.now < r.large[at].until {
		return true
	}
	l := largeAppend{
		m.GetTo(), e.GetIndex(), e.GetTerm(), r.host.now + largePatienceMs + int64(len(e.GetData()))/slowestBytesPerMs,
	}
	if at >= 0 {
		r.large[at] = l
	} else {
		r.large = append(r.large, l)
	}
	return false
}

// arrived forgets the large appends that an answer to an append is about, or that it shows to be of no use.
func (r *Raft) arrived(m *raftpb.Message) {
	if len(r.large) == 0 || m.GetType() != raftpb.MsgAppResp {
		return
	}
	r.large = slices.DeleteFunc(r.large, func(l largeAppend) bool {
		return l.to == m.GetFrom() && (m.GetReject() || l.index <= m.GetIndex())
	})
}

// lostOnTheWay forgets the large appends to a node: the connection is lost.
func (r *Raft) lostOnTheWay(node ring.NodeID) {
	r.large = slices.DeleteFunc(r.large, func(l largeAppend) bool {
		to, ok := r.nodeOf(l.to)
		return !ok || to == node
	})
}
