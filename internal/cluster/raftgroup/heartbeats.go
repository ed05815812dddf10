package raftgroup

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// This file implements heartbeat coalescing, an optimization that sends the heartbeats of all
// groups in one frame per node rather than as soon as Raft produces them.

// heartbeatBatch collects the heartbeats and heartbeat responses of all groups.
//
// Each group's heartbeat timer starts at its own election, so the groups are out of phase. Without
// batching, an idle node would send a frame to every peer on every tick, plus another frame for
// each response. With batching, all of these messages are sent together every HeartbeatTicks ticks,
// which changes neither the heartbeat rate nor the election timeout.
//
// Heartbeats that confirm reads are not batched.
type heartbeatBatch struct {
	fewer bool // see Host.SetFewerHeartbeats
	ticks int
	due   bool                   // whether the next Work sends the batch
	out   map[ring.NodeID][]byte // same format as Effects.Out
}

// isPlainHeartbeat reports whether m is a heartbeat or heartbeat response that may wait for the
// next batch.
func isPlainHeartbeat(m *raftpb.Message) bool {
	heartbeat := m.GetType() == raftpb.MsgHeartbeat || m.GetType() == raftpb.MsgHeartbeatResp
	return heartbeat && m.Context == nil && !m.GetReject()
}

// learnerBatches is the heartbeat interval, in batches, for an up-to-date learner when
// SetFewerHeartbeats is on.
const learnerBatches = 5

// SetFewerHeartbeats halves the rate of heartbeats and heartbeat responses. It is intended for
// large clusters, where only a few groups share each frame. The election timeout is unchanged, so a
// failed leader is replaced just as quickly. Up-to-date learners receive even fewer heartbeats,
// because they never start elections.
func (h *Host) SetFewerHeartbeats(fewer bool) { h.heartbeats.fewer = fewer }

// batchTicks returns the number of ticks between heartbeat batches.
func (h *Host) batchTicks() int {
	if h.heartbeats.fewer {
		return 2 * h.o.HeartbeatTicks
	}
	return h.o.HeartbeatTicks
}

// skipsHeartbeat reports whether the plain heartbeat m should be dropped. Raft produces a heartbeat
// every HeartbeatTicks, but only the last one before each batch is needed.
//
// For example, with HeartbeatTicks set to 2 and the reduced rate, batches are sent on ticks 4, 8
// and so on. Of the heartbeats that a group produces on ticks 1 and 3, the first is dropped and the
// second is sent on tick 4.
func (r *replica) skipsHeartbeat(m *raftpb.Message) bool {
	h := r.host
	b := &h.heartbeats
	if !b.fewer || m.GetType() != raftpb.MsgHeartbeat {
		return false
	}
	interval := h.batchTicks()
	// Keep m only if a batch is sent before Raft produces the next heartbeat. ahead is the last
	// tick before that heartbeat, and ahead%interval is the number of ticks by which it follows a
	// batch.
	ahead := b.ticks + h.o.HeartbeatTicks - 1
	if !b.due && ahead%interval >= h.o.HeartbeatTicks {
		return true
	}
	// Adding the replica ID spreads the learners' heartbeats over different batches.
	idleLearner := m.GetCommit() == r.log.last() && !r.conf.votes(m.GetTo())
	return idleLearner && (uint64(ahead/interval)+m.GetTo())%learnerBatches != 0
}

// activeMs returns how long replica id is considered active after Raft last reported it as recently
// active. A learner is allowed extra time if it receives fewer heartbeats.
func (r *replica) activeMs(id uint64) int64 {
	h := r.host
	if h.heartbeats.fewer && !r.conf.votes(id) {
		return h.electionMs() + int64(learnerBatches*h.batchTicks())*h.o.TickMs
	}
	return h.electionMs()
}

// tick counts one tick, and marks the batch as due once per interval ticks.
func (b *heartbeatBatch) tick(interval int) {
	b.ticks++
	b.due = b.due || b.ticks%interval == 0
}

func (b *heartbeatBatch) add(node ring.NodeID, group uint32, m *raftpb.Message) {
	b.out[node] = AppendMessage(b.out[node], group, m)
}

// send adds the batched messages to fx if the batch is due.
func (b *heartbeatBatch) send(fx *Effects) {
	if !b.due {
		return
	}
	b.due = false
	for node, messages := range b.out {
		// Nothing was queued since the last batch, so the node may have left.
		if len(messages) == 0 {
			delete(b.out, node)
			continue
		}
		fx.add(node, messages)
		b.out[node] = messages[:0]
	}
}
