package raftgroup

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file screens the messages from other replicas before Host.Receive passes them to Raft. The
// Raft library trusts its peers, and panics on a message that contradicts its own state. Such
// messages do occur, for example when a node is restored from an old copy of its disk. Most of them
// are simply dropped. If a message proves that this replica has lost entries that it acknowledged,
// the host stops with ErrAmnesia.

// maxTerm is higher than any term that a real group can reach. Messages with higher terms are
// rejected, because Raft increments terms without checking for overflow.
const maxTerm = 1 << 62

// isPeer reports whether id is a valid ID for another replica. A message from this replica's own ID
// would make Raft respond to itself, and Raft reserves some IDs for its local storage threads.
func (r *replica) isPeer(id uint64) bool {
	return id != 0 && id != r.id && !raft.IsLocalMsgTarget(id)
}

// acceptable reports whether it is safe to pass m, a message from another replica, to Raft. If m
// reveals data loss, acceptable may also halt the replica (see halt.go) or stop the host.
func (r *replica) acceptable(m *raftpb.Message) bool {
	h := r.host
	switch m.GetType() {
	case raftpb.MsgApp:
		r.checkAppend(m)
		return !r.halted && !r.hasOutdatedSummary(m)
	case raftpb.MsgVote, raftpb.MsgPreVote:
		// A replica that has just restarted cannot tell whether the group has a healthy leader, so
		// it waits to hear from the leader before it helps elect a new one.
		return h.now >= h.noVotesUntil
	case raftpb.MsgVoteResp, raftpb.MsgPreVoteResp, raftpb.MsgHeartbeatResp:
		// A follower has no use for these responses. If one carried a higher term, the follower
		// would forget its leader and could vote for another candidate too early.
		if r.role == raft.StateFollower {
			return false
		}
		return m.GetType() != raftpb.MsgHeartbeatResp || r.readContexts.includes(m)
	case raftpb.MsgAppResp:
		return r.role != raft.StateFollower && (m.GetReject() || r.acceptAcknowledgement(m))
	case raftpb.MsgHeartbeat:
		// A heartbeat's commit index never exceeds what this replica has acknowledged, so an index
		// beyond the end of the log proves that entries were lost.
		if m.GetCommit() > r.log.last() && m.GetTerm() >= r.term {
			if !r.explainLoss(m.GetTerm()) {
				h.failLostLog(r, m.GetCommit())
			}
			return false
		}
		// Drop the heartbeat if the log was truncated below its commit index after the leader last
		// checked the log. The leader will send the commit index again.
		return m.GetCommit() <= r.mayEndAt
	case raftpb.MsgReadIndex:
		// Raft would let a sole voter respond before it knows the commit index.
		return len(r.conf.Voters) != 1 || !r.commitUnknown()
	case raftpb.MsgProp:
		// Drop forwarded entries that are too short for any replica to apply.
		tooShort := func(e *raftpb.Entry) bool { return len(e.GetData()) < r.c.MinEntryBytes }
		return r.c.Forward && !slices.ContainsFunc(m.GetEntries(), tooShort)
	}
	return true
}

// acceptAcknowledgement records that a follower has accepted an append, and reports whether m may
// be passed to Raft.
//
// If the follower has committed entries beyond the end of the leader's log, the leader must have
// lost entries that it acknowledged before its election. In that case acceptAcknowledgement stops
// the host, because Raft would otherwise assume that the follower has entries that it does not
// have.
func (r *replica) acceptAcknowledgement(m *raftpb.Message) bool {
	beyondLog := m.GetTerm() == r.term && m.GetIndex() > r.log.last()
	if beyondLog && r.leads() && r.conf.Has(m.GetFrom()) {
		r.host.failLostLog(r, m.GetIndex())
		return false
	}
	r.acceptedIn[m.GetFrom()] = m.GetTerm()
	return true
}

// readContexts tracks the latest ReadIndex context that a leader has asked its followers to
// confirm.
type readContexts struct{ term, upTo uint64 }

// record records the ReadIndex context in the outgoing heartbeat m, if it has one. Raft's contexts
// are 8-byte counters.
func (c *readContexts) record(m *raftpb.Message) {
	if len(m.GetContext()) != 8 {
		return
	}
	if m.GetTerm() != c.term {
		*c = readContexts{term: m.GetTerm()}
	}
	c.upTo = max(c.upTo, le.Uint64(m.GetContext()))
}

// includes reports whether the heartbeat response m confirms only contexts that this leader has
// sent. A response could also refer to a context from before a restart, when the same replica may
// have issued more contexts or issued them in a different order.
func (c *readContexts) includes(m *raftpb.Message) bool {
	return len(m.GetContext()) != 8 ||
		(m.GetTerm() == c.term && le.Uint64(m.GetContext()) <= c.upTo)
}

// overwrites reports whether the append m conflicts with entries in the local log and would replace
// them.
func (r *replica) overwrites(m *raftpb.Message) bool {
	for _, e := range m.GetEntries() {
		if term, err := r.log.Term(e.GetIndex()); err == nil && term != e.GetTerm() {
			return true
		}
	}
	return false
}

// ErrImpossible is wrapped by the error that stops a replica when it receives a message that
// contradicts its own state.
var ErrImpossible = errors.New("another replica's message contradicts this replica's state")

// ErrAmnesia is wrapped by the error that stops a replica when it turns out to have lost log
// entries that it had acknowledged.
var ErrAmnesia = errors.New("the replica has lost writes that it had acknowledged")

// failLostLog stops the host because another replica's message proves that r's log once reached
// index, although it is now shorter. Continuing would be unsafe, since Raft assumes that
// acknowledged entries are never lost.
func (h *Host) failLostLog(r *replica, index uint64) {
	if h.failed == nil {
		h.failed = fmt.Errorf(
			"group %d: %w: it acknowledged index %d, but its log ends at %d. Was an older copy of the disk "+
				"restored? Start the node with a new data directory, as a new member",
			r.group, ErrAmnesia, index, r.log.last())
	}
}

// recordSender records the node of a sender that is not in the local configuration, possibly
// because the configuration is out of date, so that responses can be routed to it.
func (r *replica) recordSender(id uint64, node ring.NodeID) {
	if _, known := r.conf.Node(id); !known && len(r.unknownReplicas) < maxUnknownReplicas {
		r.unknownReplicas[id] = node
	}
}

// maxUnknownReplicas limits the number of senders that recordSender tracks per group.
const maxUnknownReplicas = 64
