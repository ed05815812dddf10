package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// heartbeatBatch collects the heartbeats of all groups, and the answers to those of other nodes.
// Each group counts its heartbeats from its own election. Without batching, an idle node would send
// a frame to each peer with every tick, and one more for each answer. With it, all messages leave
// together, every HeartbeatTicks ticks. This changes neither the rate of heartbeats nor the
// election timeout.
//
// Heartbeats that confirm reads do not wait.
type heartbeatBatch struct {
	ticks int
	due   bool                   // send them with the next Work
	out   map[ring.NodeID][]byte // in the format of Effects.Out
}

// isPlainHeartbeat reports whether a message may wait for the next common heartbeat.
func isPlainHeartbeat(m *raftpb.Message) bool {
	return (m.GetType() == raftpb.MsgHeartbeat || m.GetType() == raftpb.MsgHeartbeatResp) &&
		m.Context == nil && !m.GetReject()
}

func (b *heartbeatBatch) tick(every int) {
	b.ticks++
	b.due = b.due || b.ticks%every == 0
}

func (b *heartbeatBatch) add(node ring.NodeID, group uint32, m *raftpb.Message) {
	if b.out == nil {
		b.out = make(map[ring.NodeID][]byte)
	}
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
		fx.put(node, append(fx.out(node), messages...))
		b.out[node] = messages[:0]
	}
}
