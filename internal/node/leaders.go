package node

import (
	"bytes"
	"encoding/binary"
	"sync"

	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/memory"
)

var le = binary.LittleEndian

// leaders stores the last known leader of each group. Each node broadcasts the groups that it
// leads, and the highest term counts. A wrong entry only costs a redirect.
type leaders struct {
	mu      sync.RWMutex
	byGroup []leadership // index: group; guarded by mu

	// The last frame that this node has broadcast, and its number. Only used by the worker.
	broadcast []byte
	sequence  uint64
}

type leadership struct {
	term uint64
	node ring.NodeID // zero: none
}

func (l *leaders) init(groups int) { l.byGroup = make([]leadership, groups) }

// set records that node leads group in term, and reports whether that is new.
func (l *leaders) set(group uint32, term uint64, node ring.NodeID) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if int(group) >= len(l.byGroup) {
		return false
	}
	at := &l.byGroup[group]
	if term < at.term || *at == (leadership{term, node}) {
		return false
	}
	*at = leadership{term, node}
	return true
}

// clear records that there is no known leader after term.
func (l *leaders) clear(group uint32, term uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	at := &l.byGroup[group]
	if term < at.term || at.node.IsZero() {
		return false
	}
	*at = leadership{at.term, ring.NodeID{}}
	return true
}

func (l *leaders) get(group uint32) (ring.NodeID, uint64) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.byGroup[group].node, l.byGroup[group].term
}

// noOther reports whether no node except self is known to lead group.
func (l *leaders) noOther(group uint32, self ring.NodeID) bool {
	leader, _ := l.get(group)
	return leader.IsZero() || leader == self
}

// A frame of leaders:
//
//	flags u16 | number u64 | length u8, the sender's peer address | for each group that it leads: group u32, term u64
//
// The number counts the sender's different frames, because a relayed frame can arrive after a newer
// one. For the bits 2 to 8 of the flags, see memory.Limiter.Flags.
const (
	leadersDeclining = 1 // the sender declines leadership
	leadersDiskFull  = 2
	scriptOverdue    = 1 << 9 // a script has exceeded the sender's busy-reply-threshold
	leaderBytes      = 12

	leadersAddrAt = 11 // offset of the address
)

// broadcastLeaders makes the groups that this node leads known to all other members: directly, or
// through the relay. On the worker.
func (c *cluster) broadcastLeaders() {
	view := c.meta.view.Load()
	if view == nil {
		return
	}
	l := &c.leaders
	changed := !bytes.Equal(c.leadersFrame(view), l.broadcast)
	if changed {
		l.sequence++
		l.broadcast = c.leadersFrame(view)
	}
	for i := range view.Members {
		if id := view.Members[i].ID; id != c.self && c.relay.sendsDirectly(id, changed) {
			c.transport.SendUrgent(id, l.broadcast)
		}
	}
	c.relay.report(l.broadcast[1:])
}

// sendLeaders sends the groups that this node leads to a peer with a new connection. On the worker.
func (c *cluster) sendLeaders(to ring.NodeID) {
	view := c.meta.view.Load()
	if view == nil || view.Member(to) == nil {
		return
	}
	if !bytes.Equal(c.leadersFrame(view), c.leaders.broadcast) {
		c.broadcastLeaders()
		return
	}
	c.transport.SendUrgent(to, c.leaders.broadcast)
}

// leadersFrame returns this node's frame of leaders, with the present number. On the worker.
func (c *cluster) leadersFrame(view *meta.State) []byte {
	flags := uint16(c.flags()) | c.memoryState
	if c.scriptOverdue {
		flags |= scriptOverdue
	}
	frame := le.AppendUint16([]byte{kindLeaders}, flags)
	frame = le.AppendUint64(frame, c.leaders.sequence)
	addr := c.o.AdvertisePeer[:min(len(c.o.AdvertisePeer), 255)]
	frame = append(append(frame, byte(len(addr))), addr...)
	c.loop.Host().Groups(func(group uint32) {
		if st, ok := c.loop.Host().Status(group); ok && st.Leads {
			frame = le.AppendUint32(frame, group)
			frame = le.AppendUint64(frame, st.Term)
		}
	})
	if c.worker.onlyRaft {
		return frame
	}
	// A partition that has not become a Raft group yet has no term.
	for i, p := range c.partitions[:min(len(view.Placements), len(c.partitions))] {
		target := view.Placements[i].Target
		if len(target) == 1 && target[0].Node == c.self && p.mode.Load() == modeSolo {
			frame = le.AppendUint32(frame, groupID(i))
			frame = le.AppendUint64(frame, 0)
		}
	}
	return frame
}

// senderAddress returns the peer address in a frame of leaders. It returns false if the frame is malformed.
func senderAddress(b []byte) (string, bool) {
	if len(b) < leadersAddrAt {
		return "", false
	}
	end := leadersAddrAt + int(b[leadersAddrAt-1])
	if len(b) < end || (len(b)-end)%leaderBytes != 0 {
		return "", false
	}
	return string(b[leadersAddrAt:end]), true
}

// receiveLeaders processes a frame of leaders. It returns false if the frame is malformed or outdated.
func (c *cluster) receiveLeaders(from ring.NodeID, b []byte) bool {
	addr, ok := senderAddress(b)
	if !ok {
		return false
	}
	flags, sequence := le.Uint16(b), le.Uint64(b[2:])
	if !c.peers.setNewerFlags(from, sequence, flags) {
		return false
	}
	c.peers.setAddr(from, addr)
	if flags&memory.OverMemory != 0 {
		c.limit.Evictor.Wake()
	}
	changed := false
	for b = b[leadersAddrAt+len(addr):]; len(b) > 0; b = b[leaderBytes:] {
		group, term := le.Uint32(b), le.Uint64(b[4:])
		changed = c.leaders.set(group, term, from) || changed
	}
	if changed {
		c.topology.changed()
	}
	return true
}

// broadcastOwnState informs the peers when the state of this node's memory or scripts changes. The
// worker calls it in each turn.
func (c *cluster) broadcastOwnState() {
	c.loop.Host().SetTotalKeepBytes(c.limit.LogBytes(c.worker.n.opts.keepTotal()))
	flags := c.limit.Flags()
	overdue := c.overdueScripts.Load() > 0
	if flags == c.memoryState && overdue == c.scriptOverdue {
		return
	}
	c.memoryState = flags
	c.scriptOverdue = overdue
	c.broadcastLeaders()
	c.limit.Evictor.Wake()
}
