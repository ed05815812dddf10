package raftgroup

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Optimisation: the heartbeats of all groups share one frame for each node. Without this file, each would be
// sent when Raft makes it.

// heartbeatBatch collects the heartbeats of all groups, and the answers to those of other nodes.
// Each group counts its heartbeats from its own election. Without batching, an idle node would send
// a frame to each peer with every tick, and one more for each answer. With it, all messages leave
// together, every HeartbeatTicks ticks. This changes neither the rate of heartbeats nor the
// election timeout.
//
// Heartbeats that confirm reads do not wait.
type heartbeatBatch struct {
	fewer bool // see Host.SetFewerHeartbeats
	ticks int
	due   bool                   // send them with the next Work
	out   map[ring.NodeID][]byte // in the format of Effects.Out
}

// isPlainHeartbeat reports whether a message may wait for the next common heartbeat.
func isPlainHeartbeat(m *raftpb.Message) bool {
	beats := m.GetType() == raftpb.MsgHeartbeat || m.GetType() == raftpb.MsgHeartbeatResp
	return beats && m.Context == nil && !m.GetReject()
}

// learnerBatches is the number of batches of which a learner that lacks nothing gets one heartbeat, with
// SetFewerHeartbeats.
const learnerBatches = 5

// SetFewerHeartbeats halves the rate of heartbeats and of their answers. It is for large clusters, in
// which few groups share a frame. The election timeout stays, so a dead leader is replaced as fast as
// before. Learners that lack nothing get still fewer, because they never start an election.
func (h *Host) SetFewerHeartbeats(fewer bool) { h.heartbeats.fewer = fewer }

// batchTicks returns the number of ticks between two batches of heartbeats.
func (h *Host) batchTicks() int {
	if h.heartbeats.fewer {
		return 2 * h.o.HeartbeatTicks
	}
	return h.o.HeartbeatTicks
}

// skipsHeartbeat reports whether a plain heartbeat is dropped. Raft makes one every HeartbeatTicks, and
// only the last one before a batch is needed.
func (r *replica) skipsHeartbeat(m *raftpb.Message) bool {
	h := r.host
	b := &h.heartbeats
	if !b.fewer || m.GetType() != raftpb.MsgHeartbeat {
		return false
	}
	every := h.batchTicks()
	ahead := b.ticks + h.o.HeartbeatTicks - 1
	if !b.due && ahead%every >= h.o.HeartbeatTicks {
		return true
	}
	idleLearner := m.GetCommit() == r.log.last() && !r.conf.votes(m.GetTo())
	return idleLearner && (uint64(ahead/every)+m.GetTo())%learnerBatches != 0
}

// activeMs returns how long a replica counts as active after Raft has last reported it as active.
func (r *replica) activeMs(id uint64) int64 {
	h := r.host
	if h.heartbeats.fewer && !r.conf.votes(id) {
		return h.electionMs() + int64(learnerBatches*h.batchTicks())*h.o.TickMs
	}
	return h.electionMs()
}

func (b *heartbeatBatch) tick(every int) {
	b.ticks++
	b.due = b.due || b.ticks%every == 0
}

func (b *heartbeatBatch) add(node ring.NodeID, group uint32, m *raftpb.Message) {
	b.out[node] = AppendMessage(b.out[node], group, m)
}

// send passes the messages on if they are due.
func (b *heartbeatBatch) send(fx *Effects) {
	if !b.due {
		return
	}
	b.due = false
	for node, messages := range b.out {
		if len(messages) == 0 { // none since the last time: the node may be gone
			delete(b.out, node)
			continue
		}
		fx.add(node, messages)
		b.out[node] = messages[:0]
	}
}
