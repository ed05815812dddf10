package raftgroup

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// maxTerm is higher than the term of any real group. Raft adds to terms without an overflow check.
const maxTerm = 1 << 62

// isPeer reports whether id can be the id of another replica. A message with this replica's own id would
// make Raft answer itself. Raft also reserves some ids for its internal threads.
func (r *replica) isPeer(id uint64) bool {
	return id != 0 && id != r.id && !raft.IsLocalMsgTarget(id)
}

// acceptable reports whether a message of another replica may be passed to Raft.
func (r *replica) acceptable(m *raftpb.Message) bool {
	h := r.host
	switch m.GetType() {
	case raftpb.MsgApp:
		r.checkAppend(m)
		return !r.halted && !r.hasOutdatedSummary(m)
	case raftpb.MsgVote, raftpb.MsgPreVote:
		// After a restart, this replica does not know whether it has a healthy leader, so it waits for one before
		// it helps to replace it. The lease of a leader that runs release 0.3.0 relies on this.
		return h.now >= h.noVotesUntil
	case raftpb.MsgVoteResp, raftpb.MsgPreVoteResp, raftpb.MsgHeartbeatResp:
		// A follower does not need these answers. With a higher term, they would make it forget its leader,
		// and so support other candidates too early.
		if r.role == raft.StateFollower {
			return false
		}
		return m.GetType() != raftpb.MsgHeartbeatResp || r.readContexts.includes(m)
	case raftpb.MsgAppResp:
		return r.role != raft.StateFollower && (m.GetReject() || r.acceptAcknowledgement(m))
	case raftpb.MsgHeartbeat:
		if m.GetCommit() > r.log.last() && m.GetTerm() >= r.term {
			if !r.explainLoss(m.GetTerm()) {
				h.failLostLog(r, m.GetCommit())
			}
			return false
		}
		// This log was truncated after the leader last checked it. The leader will send the commit index
		// again.
		return m.GetCommit() <= r.mayEndAt
	case raftpb.MsgReadIndex:
		return len(r.conf.Voters) != 1 || !r.commitUnknown()
	case raftpb.MsgProp:
		// No replica could apply an entry that is too short.
		tooShort := func(e *raftpb.Entry) bool { return len(e.GetData()) < r.c.MinEntryBytes }
		return r.c.Forward && !slices.ContainsFunc(m.GetEntries(), tooShort)
	}
	return true
}

// acceptAcknowledgement records that a follower has accepted an append. It stops the host instead if the follower
// has committed more than this leader has in its log: this leader has then lost entries that it had acknowledged
// before its election. Raft would count the follower as having entries that it does not have.
func (r *replica) acceptAcknowledgement(m *raftpb.Message) bool {
	beyondLog := m.GetTerm() == r.term && m.GetIndex() > r.log.last()
	if beyondLog && r.leads() && r.conf.Has(m.GetFrom()) {
		r.host.failLostLog(r, m.GetIndex())
		return false
	}
	r.acceptedIn[m.GetFrom()] = m.GetTerm()
	return true
}

// readContexts is the newest read that a leader has asked other replicas to confirm.
type readContexts struct{ term, upTo uint64 }

// record records the read that a heartbeat asks about, if any.
func (c *readContexts) record(m *raftpb.Message) {
	if len(m.GetContext()) != 8 {
		return
	}
	if m.GetTerm() != c.term {
		*c = readContexts{term: m.GetTerm()}
	}
	c.upTo = max(c.upTo, le.Uint64(m.GetContext()))
}

// includes reports whether an answer confirms only reads that this leader has asked about.
// Before a restart, the same replica may have asked about more reads, or in another order.
func (c *readContexts) includes(m *raftpb.Message) bool {
	return len(m.GetContext()) != 8 ||
		(m.GetTerm() == c.term && le.Uint64(m.GetContext()) <= c.upTo)
}

// overwrites reports whether the message would replace entries of this log with other ones.
func (r *replica) overwrites(m *raftpb.Message) bool {
	for _, e := range m.GetEntries() {
		if term, err := r.log.Term(e.GetIndex()); err == nil && term != e.GetTerm() {
			return true
		}
	}
	return false
}

// ErrImpossible is matched by the error of a replica that received a message which contradicts its own
// state.
var ErrImpossible = errors.New("another replica's message contradicts this replica's state")

// ErrAmnesia is matched by the error of a replica that has lost log entries which it had acknowledged.
var ErrAmnesia = errors.New("the replica has lost writes that it had acknowledged")

// failLostLog stops the host. The leader has proof that this log once reached index, and now it is
// shorter. Raft relies on acknowledged entries.
func (h *Host) failLostLog(r *replica, index uint64) {
	if h.failed == nil {
		h.failed = fmt.Errorf(
			"group %d: %w: up to index %d, its log ends at %d: was an older copy of the disk put back? "+
				"Start the node with a new data directory, as a new member", r.group, ErrAmnesia, index, r.log.last())
	}
}

// recordSender stores the node of a replica that this configuration does not contain (yet), so that
// the replica can get an answer.
func (r *replica) recordSender(id uint64, node ring.NodeID) {
	if _, known := r.conf.Node(id); !known && len(r.unknownReplicas) < maxUnknownReplicas {
		r.unknownReplicas[id] = node
	}
}

// maxUnknownReplicas limits how many replicas outside its configuration a replica answers.
const maxUnknownReplicas = 64
