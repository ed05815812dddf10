package replica

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// beats holds the heartbeats of all groups, and the answers to those of other nodes. Each group
// counts its heartbeats from its own election. Without beats, a node at rest would send a frame to
// each peer with every tick, and one more for each answer. Now all of them leave together, every
// HeartbeatTicks ticks. Heartbeats are as frequent as before, and elections begin as soon as before.
//
// Heartbeats that confirm reads do not wait.
type beats struct {
	ticks int
	due   bool                   // send them with the next Work
	out   map[ring.NodeID][]byte // in the format of Effects.Out
}

// isBeat reports whether a message may wait for the next common heartbeat.
func isBeat(m *raftpb.Message) bool {
	return (m.GetType() == raftpb.MsgHeartbeat || m.GetType() == raftpb.MsgHeartbeatResp) &&
		m.Context == nil && !m.GetReject()
}

func (b *beats) tick(every int) {
	b.ticks++
	b.due = b.due || b.ticks%every == 0
}

func (b *beats) add(node ring.NodeID, group uint32, m *raftpb.Message) {
	if b.out == nil {
		b.out = make(map[ring.NodeID][]byte)
	}
	b.out[node] = AppendMessage(b.out[node], group, m)
}

// send passes the messages on if they are due.
func (b *beats) send(fx *Effects) {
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
