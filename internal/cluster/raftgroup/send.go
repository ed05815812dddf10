package raftgroup

import (
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// The third step of a replicated write (after persist.go): messages travel between the replicas.
//
//	leader      replica.send      encodes Raft's append (MsgApp) into the bytes for the follower's node
//	            Loop.send         cuts these bytes into frames for the Transport
//	follower    Inbox.Receive     queues the frame
//	            Host.Receive      passes each message to Raft, which asks to store the entry: persist.go
//	            replica.send      after the fsync: the acknowledgement (MsgAppResp)
//	leader      Host.Receive      with a majority of acknowledgements, Raft commits the entry: apply.go
//
// The unit of sending is the node, not the group. A node has many groups and few peers, so one frame carries
// the messages of all groups that have something for that peer. message.go has its format.
//
// Nothing here waits, and nothing is sent again. If the transport drops a frame, the loop only tells Raft that
// the node is unreachable. Raft then finds out what the follower has, and continues from there.
//
// The plain path is the call of AppendMessage near the end of replica.send. Three of the other branches are needed:
// a follower that is behind the log on disk gets a snapshot (catchup.go), a node whose leader could not
// commit stays out of elections for a while (impeded.go), and votes wait for the leader's lease to expire (lease.go).
// The rest are optimisations: heartbeats.go, spare.go and large.go. They only delay a message or drop a repeated
// one, as a network may do at any time, so none of them matters for safety.

// send encodes a message to another replica, or requests that a snapshot be sent.
func (r *replica) send(m *raftpb.Message, fx *Effects) {
	if r.halted || r.abstains(m) || r.delayAck(m) || r.delayVote(m) {
		return
	}
	r.observeTransfer(m)
	r.annotate(m)
	if m.GetType() == raftpb.MsgApp && r.c.History != nil && r.acceptedIn[m.GetTo()] != m.GetTerm() {
		m.Context = r.c.History.Summary() // see halt.go
	}
	if m.GetType() == raftpb.MsgHeartbeat {
		r.readContexts.record(m)
	}
	if m.GetType() == raftpb.MsgAppResp && m.GetIndex() == 0 && r.inDoubt() {
		m.Context = []byte(powerCutContext) // Raft's answer to the leader of an earlier term
	}
	node, ok := r.nodeOf(m.GetTo())
	if !ok {
		return
	}
	if m.GetType() == raftpb.MsgSnap {
		fx.Snapshots = append(fx.Snapshots, SendSnapshot{
			Group: r.group,
			To:    m.GetTo(),
			Node:  node,
			Term:  m.GetTerm(),
			From:  m.GetFrom(),
			First: max(r.log.offset, r.conf.Index),
		})
		return
	}
	if isPlainHeartbeat(m) {
		if !r.skipsHeartbeat(m) {
			r.host.heartbeats.add(node, r.group, m)
		}
		return
	}
	r.shortenProbe(m)
	copiesAll := !slices.ContainsFunc(m.GetEntries(), isUncopied)
	if copiesAll && r.isForSpare(m) {
		r.host.spare.add(node, r.group, m)
		return
	}
	r.host.spare.release(node, r.host.now, fx)
	if copiesAll {
		fx.Out[node] = AppendMessage(fx.Out[node], r.group, m)
	} else if !isLarge(m) || r.large.begin(node, m, r.host.now) {
		fx.addLarge(node, r.group, m)
	}
}

// SendBytes is the approximate maximum size of a frame of messages.
const SendBytes = 4 << 20

// send sends the messages of each node, divided into frames.
func (l *Loop) send() {
	l.to = l.to[:0]
	for node, messages := range l.fx.Out {
		if len(messages) > 0 {
			l.to = append(l.to, node)
		}
	}
	for _, large := range l.fx.Large {
		l.to = append(l.to, large.Node)
	}
	slices.SortFunc(l.to, ring.NodeID.Compare)
	for _, node := range slices.Compact(l.to) {
		if !l.sendTo(node) {
			l.lost = append(l.lost, node)
		}
	}
}

// sendTo sends the messages of one node in their order. It returns false at the first that cannot be sent.
func (l *Loop) sendTo(node ring.NodeID) bool {
	messages := l.fx.Out[node]
	at := 0
	for _, large := range l.fx.Large {
		if large.Node == node {
			if !l.sendFrames(node, messages[at:large.After]) ||
				!l.env.Transport.SendLarge(node, l.env.FramePrefix, large.Parts...) {
				return false
			}
			at = large.After
		}
	}
	return l.sendFrames(node, messages[at:])
}

func (l *Loop) sendFrames(node ring.NodeID, messages []byte) bool {
	for len(messages) > 0 {
		n, urgent := CutMessages(messages, SendBytes)
		observeSend(node, messages[:n])
		l.frame = append(l.frame[:0], l.env.FramePrefix, messages[:n])
		send := l.env.Transport.SendParts
		if urgent {
			send = l.env.Transport.SendUrgent
		}
		sent := send(node, l.frame...)
		clear(l.frame)
		if !sent {
			return false
		}
		messages = messages[n:]
	}
	return true
}

// Frame is a sequence of messages from another node.
type Frame struct {
	From ring.NodeID
	Data []byte
}

// Receive queues a frame from another node. The loop keeps frame. Receive blocks while the waiting frames
// exceed Options.InboxBytes, so that the transport stops reading from the other nodes (backpressure).
//
// A frame of heartbeats waits for the next tick. So an idle node wakes less often, and its answers share a
// frame with its own heartbeats. That delays no election, because elections count ticks.
func (in *Inbox) Receive(from ring.NodeID, frame []byte) {
	in.mu.Lock()
	for in.waiting.frameBytes > in.maxFrameBytes && !in.closed {
		in.emptied.Wait()
	}
	if in.closed {
		in.mu.Unlock()
		return
	}
	in.waiting.frames = append(in.waiting.frames, Frame{from, frame})
	in.waiting.frameBytes += len(frame)
	in.mu.Unlock()
	if !onlyHeartbeats(frame) {
		in.Wake()
	}
}

// receive passes the messages of a frame to the host.
func (l *Loop) receive(f Frame) {
	observeReceive(f)
	l.recordArrival(f.From)
	err := DecodeMessages(f.Data, func(m *Message) {
		if l.mustDrop(m) {
			return
		}
		if m.Round == nil && l.host.replicas[m.Group] == nil {
			l.env.Supervisor.UnknownGroup(m)
		}
		if l.limitAppend(f.From, m) {
			l.host.Receive(f.From, m)
		}
	})
	if err != nil {
		l.o.Logger.Error("a frame from a peer cannot be read", "peer", f.From, "err", err)
	}
}

// Receive processes a message from another node. It drops messages that do not fit the current state; that
// is safe, because Raft repeats important messages.
//
// Raft panics if a message contradicts its state, for example after another node has lost data. acceptable
// refuses most of these messages, and step handles the rest.
func (h *Host) Receive(from ring.NodeID, m *Message) {
	if m.Round != nil {
		h.receiveRound(from, m.Round)
		return
	}
	r := h.activeReplica(m.Group, m.Raft.GetTo())
	if r == nil || !r.isPeer(m.Raft.GetFrom()) {
		return
	}
	r.recordSender(m.Raft.GetFrom(), from)
	if r.interceptForPowerCut(m.Raft) || !r.acceptable(m.Raft) {
		return
	}
	if kind := m.Raft.GetType(); h.abstains && (kind == raftpb.MsgPreVote || kind == raftpb.MsgPreVoteResp) {
		return
	}
	r.observeTransfer(m.Raft)
	r.large.acknowledge(m.Raft)
	r.spare.recordAck(m.Raft, r.term, r.conf.Voters)
	r.markDirty()
	if m.Raft.GetType() == raftpb.MsgApp && r.overwrites(m.Raft) {
		r.mayEndAt = min(r.mayEndAt, m.Raft.GetIndex()+uint64(len(m.Raft.GetEntries())))
	}
	r.step(m.Raft)
	r.observe(m.Raft)
}

// SetAbstaining decides whether the replicas stay out of the pre-vote, so that they neither win an election
// nor help to start one. They still follow a leader, and vote for the target of a leader transfer.
func (h *Host) SetAbstaining(abstains bool) { h.abstains = abstains }

// step passes a message of another replica to Raft. Raft returns an error for a message from a replica
// outside the group; that is ignored. Raft panics if the message contradicts its own state. Then the host
// stops, because this replica's state can no longer be trusted.
func (r *replica) step(m *raftpb.Message) {
	defer func() {
		if p := recover(); p != nil && r.host.failed == nil {
			r.host.failed = fmt.Errorf("group %d: %w: a %v of replica %d at term %d: %v",
				r.group, ErrImpossible, m.GetType(), m.GetFrom(), m.GetTerm(), p)
		}
	}()
	_ = r.rn.Step(m)
}
