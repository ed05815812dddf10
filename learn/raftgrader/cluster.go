package raftgrader

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/raft"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// cluster is the simulator.System for one run. It hosts the student's nodes and records everything
// that the grader has observed about them.
//
// The student writes Raft as separate parts (election, replication and so on) over several steps of
// the course, so a part is nil if its step has not been reached. Every call into a node, whether
// for a tick, a message or a request, is an event, and goes through observe. That method compares
// the node's state before and after the event and runs the checks for each step, which are in
// separate files.
type cluster struct {
	*simulator.World
	scenario
	parts  raft.Parts
	nodes  []*node // by ID
	events int     // counts the events, which gives them a total order

	elections      int
	leaders        map[int]int          // the leader of each term
	leaderLogs     map[int][]raft.Entry // the leader's log in each term
	committed      []commitment         // the committed entries, by index
	unservedReads  int                  // the number of reads that have not been served
	lastRead       int                  // the event in which the latest read arrived
	servedLastRead bool
	stall          stall
	calm           calm
}

// node is one of the student's nodes, together with the grader's observations of it. It persists
// across restarts, which replace only the embedded raft.Node.
type node struct {
	*raft.Node
	// Log shadows Core.Log. It is the complete log, including the entries that the snapshot has
	// replaced.
	Log   []raft.Entry
	seen  raft.Core      // a copy of Core after the previous event
	sent  []raft.Message // the messages sent during the current event
	disk  []raft.Record
	saves int         // the number of records saved during the current event
	votes map[int]int // the node's vote in each term
	// last holds the latest message of each kind from each peer, except for rejected Appends, so
	// that a scenario can deliver it again.
	last map[lateCopy]envelope

	// replication is the student's part, which a burst calls directly.
	replication raft.Replication
	// progressAt is the last tick in which the node's log grew, or in which it received an Append
	// that starts before lowestPrev, the start of all earlier ones.
	progressAt, lowestPrev int

	timer     timer
	inherited int // the last log index when the node became the leader
	// echoes counts the empty Appends sent in response to a successful AppendReply since the log or
	// the commit index last changed.
	echoes   int
	hasSaved bool
	executed map[string]protocol.Reply // keyed by the write's data
	silence  map[stream]int            // ticks since the leader last sent a message on each stream
	replies  map[int]*peerReplies      // by peer, for the current term

	compaction
	reconfiguration
}

// stream identifies the messages of one kind that are sent to one peer.
type stream struct {
	kind raft.Kind
	to   int
}

// peerReplies summarizes the messages that a node has received from one peer in one term.
type peerReplies struct {
	voted    bool
	replied  bool // whether the peer has replied to an Append
	matched  int  // the highest index that the peer has confirmed
	lastSent int  // the value of cluster.events when the peer sent its newest message
}

// envelope is a message on the network, tagged with the value of cluster.events when it was sent.
type envelope struct {
	raft.Message
	sentAt int
}

// The requests that a plan can send to a node.
type (
	timeout  struct{} // runs the node's clock until it starts an election
	proposal string
	write    string
	read     struct{}

	// burst makes a leader propose the same command many times in a single event.
	burst struct {
		data  proposal
		count int
	}
	// lateCopy redelivers the last message of the given kind from the given node.
	lateCopy struct {
		kind raft.Kind
		from int
	}
	// emptyAppend delivers an Append without entries. Any leader is allowed to send such a message,
	// so followers must handle it even if the student's leader never sends one.
	emptyAppend struct{ from, prevIndex int }
	// distraction delivers a message that must not reset the receiver's election timer.
	distraction struct {
		kind       raft.Kind
		from       int
		termsAhead int // relative to the receiver's term
		ok         bool
		atEnd      bool // whether to set Index to the receiver's last index
	}
)

func (timeout) String() string    { return "its election timer expires" }
func (p proposal) String() string { return fmt.Sprintf("a client proposes %q", string(p)) }
func (w write) String() string    { return fmt.Sprintf("a client writes %q", string(w)) }
func (read) String() string       { return "a client reads" }
func (b burst) String() string    { return fmt.Sprintf("%v %d times", b.data, b.count) }
func (l lateCopy) String() string {
	return fmt.Sprintf("a late copy of a message from node %d arrives", l.from)
}

func (e emptyAppend) String() string {
	return fmt.Sprintf("the grader sends an empty Append on behalf of node %d", e.from)
}

func (d distraction) String() string {
	return fmt.Sprintf("the grader sends a message on behalf of node %d", d.from)
}

func newCluster(w *simulator.World, parts raft.Parts, s scenario) *cluster {
	c := &cluster{
		World: w, scenario: s, parts: parts, nodes: make([]*node, w.Nodes()+1),
		leaders: map[int]int{}, leaderLogs: map[int][]raft.Entry{}, committed: []commitment{{}},
	}
	for id := 1; id <= w.Nodes(); id++ {
		n := &node{votes: map[int]int{}, last: map[lateCopy]envelope{}, lowestPrev: math.MaxInt}
		n.seen.Log = []raft.Entry{{}}
		// In step 11, nothing appends entries yet, so start each node with a made-up log.
		if parts.Replication == nil {
			n.seen.Term = 3
			for term := 1; term <= 3; term++ {
				n.seen.Log = append(n.seen.Log, slices.Repeat([]raft.Entry{{Term: term}}, w.Rand(0).IntN(3))...)
			}
		}
		c.nodes[id] = n
	}
	return c
}

// Start creates or restarts a node, and checks that it recovers the state that it had before it
// crashed.
func (c *cluster) Start(id int) {
	n := c.nodes[id]
	// Before step 13, the grader preserves the state across crashes on the node's behalf.
	state := n.seen.State
	state.Log = slices.Clone(state.Log)
	n.timer.mustReset("started")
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

// partsOf returns the parts for node n. It wraps the constructors from steps 12, 16 and 17 so that
// the grader can reach those parts.
func (c *cluster) partsOf(n *node) raft.Parts {
	parts := c.parts
	if parts.Replication != nil {
		parts.Replication = func(core *raft.Core) raft.Replication {
			n.replication = c.parts.Replication(core)
			return n.replication
		}
	}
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

// remember saves a copy of the node's state in n.seen, for comparison after the next event.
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

// supporters returns the node itself, plus every peer whose replies satisfy condition.
func (n *node) supporters(condition func(*peerReplies) bool) raft.Set {
	supporters := raft.NewSet(n.ID)
	for peer, replies := range n.replies {
		if condition(replies) {
			supporters |= raft.NewSet(peer)
		}
	}
	return supporters
}

// observe calls step to run one event on node n, sends the resulting messages, and checks the event
// against all rules that apply. The argument in is the message being handled, or the zero Message
// for a tick or a request.
func (c *cluster) observe(n *node, in raft.Message, step func()) {
	c.events++
	n.sent = n.sent[:0]
	n.saves = 0
	step()
	isStalled := c.isStalled(n)
	for _, m := range n.sent {
		if !isStalled {
			c.Send(n.ID, m.To, envelope{m, c.events})
		} else if c.Tracing() {
			c.Lose(n.ID, m.To, envelope{m, c.events})
		}
	}
	if n.LastIndex() > n.seen.LastIndex() {
		n.progressAt = c.Now()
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

// Tick advances a node's clock. In a scripted run, only the clocks of leaders advance, so that the
// plan decides which node starts an election.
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

// tick advances a node's clock and checks the rules that set deadlines.
func (c *cluster) tick(n *node) {
	n.timer.required.age++
	n.timer.allowed.age++
	applied := n.Commit
	length := len(n.Log)
	c.observe(n, raft.Message{}, n.Node.Tick)
	if c.parts.Snapshots != nil {
		c.checkRetained(n, applied)
	}
	// The configuration is otherwise checked only when it may have changed, but a part may also
	// change its mind as time passes.
	if c.parts.Membership != nil && c.Now()%longestTimeout == 0 {
		c.checkConfiguration(n)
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

// Receive delivers a message to a node. It first records any vote or confirmation in the message,
// so that the grader can count quorums independently of the student's code.
func (c *cluster) Receive(from, to int, message any) {
	n := c.nodes[to]
	m := message.(envelope)
	if n.Ignores(m.Message) {
		c.Note("ignored, because the node has a working leader")
		return
	}
	if m.Term == n.Term {
		replies := n.repliesOf(from)
		replies.lastSent = max(replies.lastSent, m.sentAt)
		if m.Kind == raft.VoteReply && m.OK {
			replies.voted = true
		}
		if m.Kind == raft.AppendReply {
			replies.replied = true
		}
		if m.Kind == raft.AppendReply && m.OK {
			c.noteLearner(n, m.Message)
			replies.matched = max(replies.matched, m.Index)
		}
		if m.Kind != raft.AppendReply || m.OK {
			n.last[lateCopy{m.Kind, from}] = m
		}
	}
	if m.Kind == raft.Append && m.PrevIndex < n.lowestPrev {
		n.lowestPrev = m.PrevIndex
		n.progressAt = c.Now()
	}
	delivered := m.Message
	delivered.Entries = slices.Clone(m.Entries) // A duplicate must not share memory with the original.
	c.observe(n, m.Message, func() { n.Step(delivered) })
}

// Request executes one of the plan's requests on a node.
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
			c.Receive(leader.ID, id, envelope{m, c.events})
		}
	case distraction:
		m := raft.Message{Kind: request.kind, From: request.from, To: id, Term: n.Term + request.termsAhead}
		m.OK = request.ok
		if request.atEnd {
			m.Index = n.LastIndex()
		}
		if c.Tracing() {
			c.Note("%v", m)
		}
		c.Receive(m.From, id, envelope{m, c.events})
	case oneTick:
		c.tick(n)
	case probe:
		c.sendProbe(n, request.to)
	case delayed:
		c.deliverDelayed(n, request)
	case change:
		c.change(n, raft.Set(request))
	case proposal:
		c.propose(n, string(request), 1)
	case burst:
		c.propose(n, string(request.data), request.count)
	case stall:
		c.stall = request
	case write:
		c.write(n, string(request))
	case read:
		c.read(n, func(error) {})
	}
}

// State describes a node for the simulator. It builds the text for the diagram only if the run is
// being traced.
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

// isSampled selects the values of a growing count at which an expensive check runs: all those that
// occur in short runs, and then only the powers of two.
func isSampled(count int) bool { return count <= 128 || count&(count-1) == 0 }

// formatLog formats the terms of the last limit entries, with a bar after the last committed entry,
// as in "[1 1|2]".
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

// show formats a log for a failure message.
func show(log []raft.Entry) string { return formatLog(log, 0, 30) }
