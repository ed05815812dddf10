package raftgrader

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/raft"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// cluster is the student's nodes in one run, and all that the grader has seen of them.
type cluster struct {
	*simulator.World
	scenario
	parts raft.Parts
	nodes []*node // by ID
	steps int     // counts the calls into nodes, and so orders all events

	elections  int
	leaders    map[int]int          // by term
	leaderLogs map[int][]raft.Entry // by term
	committed  []commitment         // by index
	unanswered int                  // reads
	calm       calm
}

// node is one node, across its restarts.
type node struct {
	*raft.Node
	Log   []raft.Entry   // hides Core.Log: the complete log, including the entries that the snapshot has replaced
	seen  raft.Core      // a copy from the end of the last step
	sent  []raft.Message // in the current step
	disk  []raft.Record
	saves int                   // records in the current step
	votes map[int]int           // by term
	last  map[lateCopy]envelope // the last message of each kind and peer, except refusals of entries

	timer     timer
	inherited int // the last index of the log when the node became the leader
	echoes    int // empty Appends in answer to a confirmation, since the log or the commit index changed
	hasSaved  bool
	executed  map[string]protocol.Reply // by the data of the write
	silence   map[stream]int            // ticks since the node, as a leader, sent such a message
	replies   map[int]*peerReplies      // by peer, in the current term

	compaction
	reconfiguration
}

// stream is the messages of one kind to one peer.
type stream struct {
	kind raft.Kind
	to   int
}

// peerReplies is what a node has received from one peer in one term.
type peerReplies struct {
	voted    bool
	answered bool // an Append
	matched  int  // the highest confirmed index
	lastSent int  // the step in which the newest message was sent
}

// envelope is a message on the network.
type envelope struct {
	raft.Message
	step int
}

// The requests of a plan.
type (
	timeout  struct{} // runs the node's clock until it starts an election
	proposal string
	write    string
	read     struct{}

	// lateCopy delivers the last message of a kind from a node again.
	lateCopy struct {
		kind raft.Kind
		from int
	}
	// emptyAppend delivers an Append that any leader may send, although the student's leader may never do so.
	emptyAppend struct{ from, prevIndex int }
	// distraction delivers a message that is no reason to restart a timer.
	distraction struct {
		kind       raft.Kind
		from       int
		termsAhead int // of the receiver
		ok         bool
		atEnd      bool // whether Index is the last index of the receiver
	}
)

func (timeout) String() string    { return "its election timer runs out" }
func (p proposal) String() string { return fmt.Sprintf("a client proposes %q", string(p)) }
func (w write) String() string    { return fmt.Sprintf("a client writes %q", string(w)) }
func (read) String() string       { return "a client reads" }
func (l lateCopy) String() string {
	return fmt.Sprintf("a late copy of a message from node %d arrives", l.from)
}

func (e emptyAppend) String() string {
	return fmt.Sprintf("the grader sends an Append without entries for node %d", e.from)
}

func (d distraction) String() string {
	return fmt.Sprintf("the grader sends a message for node %d", d.from)
}

func newCluster(w *simulator.World, parts raft.Parts, s scenario) *cluster {
	c := &cluster{
		World: w, scenario: s, parts: parts, nodes: make([]*node, w.Nodes()+1),
		leaders: map[int]int{}, leaderLogs: map[int][]raft.Entry{}, committed: []commitment{{}},
	}
	for id := 1; id <= w.Nodes(); id++ {
		n := &node{votes: map[int]int{}, last: map[lateCopy]envelope{}}
		n.seen.Log = []raft.Entry{{}}
		if parts.Replication == nil { // Nothing fills the logs yet, so we invent a past.
			n.seen.Term = 3
			for term := 1; term <= 3; term++ {
				n.seen.Log = append(n.seen.Log, slices.Repeat([]raft.Entry{{Term: term}}, w.Rand(0).IntN(3))...)
			}
		}
		c.nodes[id] = n
	}
	return c
}

func (c *cluster) Start(id int) {
	n := c.nodes[id]
	state := n.seen.State // Until step 13, the grader is a perfect disk.
	state.Log = slices.Clone(state.Log)
	n.timer.mustRestart("started")
	n.hasSaved = false
	n.executed = map[string]protocol.Reply{}
	n.replies = map[int]*peerReplies{}
	n.table = ""
	n.loaded = nil
	n.tables = map[int]string{}
	n.Node = raft.NewNode(raft.Config{
		ID: id, Nodes: c.Nodes(), Rand: c.Rand(id), Parts: c.partsOf(n), Records: cloneRecords(n.disk), State: state,
		Save:  func(record raft.Record) { c.save(n, record) },
		Send:  func(m raft.Message) { n.sent = append(n.sent, m) },
		Apply: func(data []byte) protocol.Reply { return c.execute(n, string(data)) },

		Snapshot:     n.seen.Snapshot,
		SaveSnapshot: func(_ raft.Snapshot, record raft.Record) { n.disk = cloneRecords([]raft.Record{record}) },
		Table:        func() string { return n.table },
		Restore:      func(table string) { c.restore(n, table) },
		Voters:       c.firstConfiguration().Voters,
	})
	n.Log = c.completeLog(n.Snapshot.Index, n.Core.Log[n.Snapshot.Index:])
	c.compareWithDisk(n, n.seen.State, n.state())
	if c.parts.Membership != nil {
		c.checkConfiguration(n)
	}
	n.remember()
}

// partsOf returns the parts for a node, with the means to observe those of steps 16 and 17.
func (c *cluster) partsOf(n *node) raft.Parts {
	parts := c.parts
	if parts.Snapshots != nil {
		parts.Snapshots = func(core *raft.Core) raft.Snapshots {
			return watchedSnapshots{c.parts.Snapshots(core), c, n}
		}
	}
	if parts.Membership != nil {
		parts.Membership = func(core *raft.Core, propose func(raft.Command)) raft.Membership {
			n.membership = c.parts.Membership(core, propose)
			return n.membership
		}
	}
	return parts
}

// state returns the node's state with the complete log.
func (n *node) state() raft.State { return raft.State{Term: n.Term, Vote: n.Vote, Log: n.Log} }

func (n *node) remember() {
	log := n.seen.Log
	if !slices.Equal(log, n.Log) {
		log = slices.Clone(n.Log)
	}
	n.seen = n.Core
	n.seen.Log = log
}

func (n *node) repliesOf(peer int) *peerReplies {
	if n.replies[peer] == nil {
		n.replies[peer] = &peerReplies{}
	}
	return n.replies[peer]
}

// supporters returns the nodes that meet a condition. The node itself always does.
func (n *node) supporters(condition func(*peerReplies) bool) raft.Set {
	supporters := raft.NewSet(n.ID)
	for peer, replies := range n.replies {
		if condition(replies) {
			supporters |= raft.NewSet(peer)
		}
	}
	return supporters
}

// observe runs one step of a node, and checks it. in is the message that the step handles, or zero.
func (c *cluster) observe(n *node, in raft.Message, step func()) {
	c.steps++
	n.sent = n.sent[:0]
	n.saves = 0
	step()
	for _, m := range n.sent {
		c.Send(n.ID, m.To, envelope{m, c.steps})
	}
	if n.Term != n.seen.Term {
		clear(n.replies)
	}
	if c.parts.Snapshots == nil {
		n.Log = n.Core.Log
	} else if !c.checkSnapshots(n, in) {
		return
	}
	if c.parts.Membership != nil {
		c.checkMembership(n, in)
	}
	c.checkElection(n, in)
	if c.parts.Replication != nil {
		c.checkReplication(n, in)
	}
	if c.parts.Storage != nil {
		c.checkDisk(n)
	}
	n.remember()
}

func (c *cluster) Tick(id int) {
	n := c.nodes[id]
	if c.scripted && n.Role != raft.Leader {
		return
	}
	c.tick(n)
	if c.parts.Membership != nil {
		c.checkCalmMembers(n)
	} else {
		c.checkCalm(n)
	}
}

func (c *cluster) tick(n *node) {
	n.timer.required.age++
	n.timer.allowed.age++
	applied := n.Commit
	length := len(n.Log)
	c.observe(n, raft.Message{}, n.Node.Tick)
	if c.parts.Snapshots != nil {
		c.checkRetained(n, applied)
	}
	if n.Role != raft.Leader {
		c.checkOverdue(n)
		return
	}
	if c.parts.Membership != nil {
		c.checkProgress(n, length)
	}
	c.checkSilence(n, raft.Heartbeat, "heartbeat", RuleHeartbeats)
	if c.parts.Replication != nil {
		c.checkSilence(n, raft.Append, "Append", RuleAppends)
	}
}

func (c *cluster) Receive(from, to int, message any) {
	n := c.nodes[to]
	m := message.(envelope)
	if n.Ignores(m.Message) {
		c.Note("ignored, because the node has a working leader")
		return
	}
	if m.Term == n.Term {
		replies := n.repliesOf(from)
		replies.lastSent = max(replies.lastSent, m.step)
		if m.Kind == raft.VoteReply && m.OK {
			replies.voted = true
		}
		if m.Kind == raft.AppendReply {
			replies.answered = true
		}
		if m.Kind == raft.AppendReply && m.OK {
			c.noteLearner(n, m.Message)
			replies.matched = max(replies.matched, m.Index)
		}
		if m.Kind != raft.AppendReply || m.OK {
			n.last[lateCopy{m.Kind, from}] = m
		}
	}
	delivered := m.Message
	delivered.Entries = slices.Clone(m.Entries) // A duplicate must not share memory with the original.
	c.observe(n, m.Message, func() { n.Step(delivered) })
}

func (c *cluster) Request(id int, request any) {
	n := c.nodes[id]
	switch request := request.(type) {
	case timeout:
		term := n.Term
		for i := 0; n.Term == term && i < 4*raft.ElectionTicks; i++ {
			c.tick(n)
		}
	case lateCopy:
		if m, ok := n.last[request]; ok {
			c.Note("%v, while the node is in term %d", m, n.Term)
			c.Receive(request.from, id, m)
		}
	case emptyAppend:
		if leader := c.nodes[request.from]; leader.Role == raft.Leader {
			m := raft.Message{Kind: raft.Append, From: leader.ID, To: id, Term: leader.Term, Commit: leader.Commit}
			m.PrevIndex = min(request.prevIndex, leader.LastIndex())
			m.PrevTerm = leader.Log[m.PrevIndex].Term
			c.Note("%v", m)
			c.Receive(leader.ID, id, envelope{m, c.steps})
		}
	case distraction:
		m := raft.Message{Kind: request.kind, From: request.from, To: id, Term: n.Term + request.termsAhead}
		m.OK = request.ok
		if request.atEnd {
			m.Index = n.LastIndex()
		}
		c.Note("%v", m)
		c.Receive(m.From, id, envelope{m, c.steps})
	case oneTick:
		c.tick(n)
	case probe:
		c.sendProbe(n, request.to)
	case delayed:
		c.deliverDelayed(n, request)
	case change:
		c.change(n, raft.Set(request))
	case proposal:
		c.propose(n, string(request))
	case write:
		c.write(n, string(request))
	case read:
		c.read(n, func(error) {})
	}
}

func (c *cluster) State(id int) simulator.State {
	n := c.nodes[id]
	state := simulator.State{Leader: n.Role == raft.Leader}
	if !c.Tracing() {
		return state
	}
	state.Text = fmt.Sprintf("%v, term %d", n.Role, n.Term)
	if n.Role == raft.Follower && n.Vote != 0 {
		state.Text += fmt.Sprint(", vote ", n.Vote)
	}
	state.Detail = "log " + formatLog(n.Log, n.Commit, 6)
	if c.parts.Membership != nil {
		config, _ := c.latest(n)
		digits := strings.NewReplacer("{", "", "}", "", ",", "").Replace(config.String())
		state.Detail = digits + " " + formatRetained(&n.Core, 3)
	} else if c.parts.Snapshots != nil {
		state.Detail = "log " + formatRetained(&n.Core, 6)
	}
	return state
}

// formatLog returns the terms of the last entries, with a bar after the committed ones: "[1 1|2]".
func formatLog(log []raft.Entry, commit, limit int) string {
	var b strings.Builder
	first := max(1, len(log)-limit)
	if first > 1 {
		fmt.Fprintf(&b, "+%d ", first-1)
	}
	b.WriteByte('[')
	for index := first; index < len(log); index++ {
		fmt.Fprint(&b, log[index].Term)
		if index == commit {
			b.WriteByte('|')
		} else if index < len(log)-1 {
			b.WriteByte(' ')
		}
	}
	return b.String() + "]"
}

// show formats a log for the description of a failure.
func show(log []raft.Entry) string { return formatLog(log, 0, 30) }
