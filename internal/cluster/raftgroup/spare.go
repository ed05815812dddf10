package raftgroup

import (
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Optimisation: fewer frames to the follower that no commit waits for. Without this file, every follower would
// get each append immediately.
//
// A group of three commits with the leader and one follower. The other follower is the spare: it gets
// the same messages, but at most one frame in Options.SpareDelayMs. So it wakes up, syncs its log and answers
// once for several commits. The idea is that of "thrifty" Paxos (Moraru et al., EPaxos, section 6.2).
//
// The spare is the follower that was not the first to acknowledge the newest entry. If the other one stalls
// or dies, the spare is first after that delay, and the roles change. For Raft, the delay is that of a network.

const (
	// maxSpareBytes ends the delay. The cost of larger frames is that of their bytes.
	maxSpareBytes = 64 << 10
	// maxKeptSpareBytes limits the buffer that is kept for the next frame, after a follower has caught up.
	maxKeptSpareBytes = 4 * maxSpareBytes
	// noSpareMs is how long a group has no spare after an entry with the trait Urgent.
	noSpareMs = 1000
)

// spareChoice decides which follower of one group is the spare.
type spareChoice struct {
	first     firstAck
	noneUntil int64 // on the host's clock: see noSpareMs
}

// firstAck is the first acknowledgement of the highest index that a follower has acknowledged in this term.
type firstAck struct{ replica, index uint64 }

// recordAck lets the sender of a message stop being the spare if it is ahead of the other follower.
func (s *spareChoice) recordAck(m *raftpb.Message, term uint64, voters []uint64) {
	isAck := m.GetType() == raftpb.MsgAppResp && !m.GetReject() && m.GetTerm() == term
	if isAck && m.GetIndex() > s.first.index && slices.Contains(voters, m.GetFrom()) {
		s.first = firstAck{m.GetFrom(), m.GetIndex()}
	}
}

// isForSpare reports whether a message is an append that no commit is waiting for.
func (r *replica) isForSpare(m *raftpb.Message) bool {
	voters := r.conf.Voters
	if m.GetType() != raftpb.MsgApp || r.host.o.SpareDelayMs == 0 || r.host.now < r.spare.noneUntil {
		return false
	}
	if len(voters) != 3 || r.conf.Joint() || r.transferring != 0 {
		return false
	}
	return m.GetTo() != r.spare.first.replica &&
		slices.Contains(voters, r.spare.first.replica) && slices.Contains(voters, m.GetTo())
}

// spareAppends has the appends of all groups that wait for their frame, by node.
type spareAppends map[ring.NodeID]*spareFrame

type spareFrame struct {
	messages []byte // in the format of Effects.Out
	sentAt   int64  // of the frame before it
}

func (s spareAppends) add(node ring.NodeID, group uint32, m *raftpb.Message) {
	if s[node] == nil {
		s[node] = new(spareFrame)
	}
	s[node].messages = AppendMessage(s[node].messages, group, m)
}

// release sends the waiting appends of a node. Call it before other messages, which must not overtake them.
func (s spareAppends) release(node ring.NodeID, now int64, fx *Effects) {
	if f := s[node]; f != nil && len(f.messages) > 0 {
		fx.add(node, f.messages)
		f.messages = f.messages[:0]
		if cap(f.messages) > maxKeptSpareBytes {
			f.messages = nil
		}
		f.sentAt = now
	}
}

// releaseSpareAppends sends the appends that have waited long enough, or whose node gets a frame anyway.
func (h *Host) releaseSpareAppends(fx *Effects) {
	const forgetAfterMs = 10_000
	h.wakeAt = 0
	for node, f := range h.spare {
		due := f.sentAt + h.o.SpareDelayMs
		switch {
		case len(f.messages) == 0:
			if h.now > due+forgetAfterMs {
				delete(h.spare, node)
			}
		case h.now >= due, len(f.messages) >= maxSpareBytes, len(fx.Out[node]) > 0:
			h.spare.release(node, h.now, fx)
		case h.wakeAt == 0 || due < h.wakeAt:
			h.wakeAt = due
		}
	}
}

// WakeAt returns the time in ms at which Work has messages to send without a new event; 0: none.
func (h *Host) WakeAt() int64 { return h.wakeAt }
