package raftgrader

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/raft"
)

// This file checks the rules of step 16 (snapshots). The checks run during or after an event, that
// is, a call into the student's node. n.seen is the node's state before the event. A "table" is the
// state machine's contents, which the grader models as a list of the executed writes.

// compaction holds the grader's per-node state for checking tables and snapshots.
type compaction struct {
	table     string          // the data of the executed writes, in order, each followed by a space
	tables    map[int]string  // earlier values of table, keyed by applied index
	loaded    []string        // the writes contained in the last snapshot that the node loaded
	snapshots []raft.Snapshot // every snapshot that the node has had, oldest first

	// intercepted reports whether Incoming handled the current Append itself because it is an old
	// one, instead of passing it to the replication part.
	intercepted bool
}

// The requests that plans use in step 16.
type (
	// oneTick advances a follower's clock in a scripted run, so that it can compact its log.
	oneTick struct{}

	// probe makes a leader send an empty Append that starts at the beginning of its log, as some
	// solutions to step 12 do.
	probe struct{ to int }

	// delayed delivers a message that the leader could have sent earlier, even if the network is
	// currently partitioned.
	delayed struct {
		kind raft.Kind // Append or InstallSnapshot
		age  int       // how many snapshots or entries to go back from the leader's latest one
	}
)

func (oneTick) String() string { return "its clock ticks" }
func (delayed) String() string { return "the grader delivers a delayed message from the leader" }

func (p probe) String() string {
	return fmt.Sprintf("the grader makes it send an empty Append to node %d", p.to)
}

func (c *cluster) sendProbe(n *node, to int) {
	if n.Role == raft.Leader && n.Snapshot.Index > 0 {
		n.Send(raft.Message{Kind: raft.Append, To: to, Commit: n.Commit})
		// Ticking the node flushes its outbox.
		c.tick(n)
	}
}

// differingFields returns the names of the fields in which two snapshots differ.
func differingFields(a, b raft.Snapshot) string {
	var names []string
	compare := func(name string, isEqual bool) {
		if !isEqual {
			names = append(names, name)
		}
	}
	compare("Index", a.Index == b.Index)
	compare("Term", a.Term == b.Term)
	compare("Table", a.Table == b.Table)
	compare("Sessions", a.Sessions == b.Sessions)
	compare("Config", a.Config == b.Config)
	return strings.Join(names, " and ")
}

// latestLeader returns the running leader with the highest term, or nil.
func (c *cluster) latestLeader() (leader *node) {
	for _, n := range c.nodes[1:] {
		if c.Up(n.ID) && n.Role == raft.Leader && (leader == nil || n.Term > leader.Term) {
			leader = n
		}
	}
	return leader
}

// deliverDelayed builds the message that d describes from the current leader's state, and delivers
// it to n.
func (c *cluster) deliverDelayed(n *node, d delayed) {
	leader := c.latestLeader()
	if leader == nil || leader == n || len(leader.snapshots) == 0 {
		return
	}
	m := raft.Message{Kind: d.kind, From: leader.ID, To: n.ID, Term: leader.Term}
	if d.kind == raft.InstallSnapshot {
		m.Snapshot = leader.snapshots[max(0, len(leader.snapshots)-1-d.age)]
	} else {
		m.PrevIndex = max(0, leader.LastIndex()-d.age)
		m.PrevTerm = leader.Log[m.PrevIndex].Term
		m.Entries = slices.Clone(leader.Log[m.PrevIndex+1:])
	}
	if c.Tracing() {
		c.Note("%v", m)
	}
	c.Receive(leader.ID, n.ID, envelope{m, c.events})
}

// watchedSnapshots wraps the student's snapshot part and checks its results before the framework
// acts on them.
type watchedSnapshots struct {
	raft.Snapshots
	cluster *cluster
	node    *node
}

func (w watchedSnapshots) Compact(applied int, table func() string) (raft.Snapshot, bool) {
	n := w.node
	last := n.LastIndex()
	snapshot, taken := w.Snapshots.Compact(applied, table)
	if n.LastIndex() != last {
		w.cluster.Fail(RuleOnlyApplied, "On node %d, Compact changed the last log index from %d to %d. "+
			"Log[i] must remain the entry with index i. Just return the snapshot, and the framework will "+
			"discard the entries that it covers.",
			n.ID, last, n.LastIndex())
	}
	if taken && snapshot.Index > applied {
		w.cluster.Fail(RuleOnlyApplied, "Node %d had applied its log %s up to index %d, but took a "+
			"snapshot up to index %d. The later entries are not in the table, and another leader may "+
			"still replace them.",
			n.ID, show(n.Log), applied, snapshot.Index)
	}
	return snapshot, taken
}

func (w watchedSnapshots) Outgoing(m raft.Message) raft.Message {
	out := w.Snapshots.Outgoing(m)
	n := w.node
	out.From = m.From // Node fills in these fields too
	out.Term = m.Term
	needsSnapshot := m.Kind == raft.Append && m.PrevIndex < n.Snapshot.Index
	sendsSnapshot := out.Kind == raft.InstallSnapshot && out.To == m.To && out.Snapshot == n.Snapshot
	if needsSnapshot && out.Kind == raft.InstallSnapshot && out.Snapshot != n.Snapshot {
		w.cluster.Fail(RuleSendSnapshot, "On node %d, Outgoing returned %v, whose snapshot differs from the node's "+
			"own in %s. Send the whole Snapshot.", n.ID, out, differingFields(out.Snapshot, n.Snapshot))
	} else if needsSnapshot && !sendsSnapshot {
		w.cluster.Fail(RuleSendSnapshot, "Node %d has discarded the entries up to index %d, and step 12 wanted to "+
			"send %v to node %d. Outgoing returned %v for node %d. It should return an InstallSnapshot with the "+
			"node's complete Snapshot. (The term -1 marks a discarded entry.)",
			n.ID, n.Snapshot.Index, m, m.To, out, out.To)
	}
	if !needsSnapshot {
		w.checkUnchanged("Outgoing", m, out)
	}
	return out
}

func (w watchedSnapshots) Incoming(m raft.Message) raft.Message {
	n := w.node
	startsInside := m.Kind == raft.Append && m.PrevIndex < n.Snapshot.Index
	// As in etcd, a follower may also immediately confirm any Append that starts before its commit index.
	isOld := m.Kind == raft.Append && m.PrevIndex < n.Commit
	isStale := m.Term < n.Term && m.Kind != raft.Forward && m.Kind != raft.Result
	out := w.Snapshots.Incoming(m)
	n.intercepted = isOld && out.Kind == 0
	if m.Kind != raft.InstallSnapshot && !startsInside && !n.intercepted && !isStale {
		w.checkUnchanged("Incoming", m, out)
	}
	return out
}

// checkUnchanged fails the run if the named method modified a message that it should have passed
// through.
func (w watchedSnapshots) checkUnchanged(method string, in, out raft.Message) {
	fields := func(m raft.Message) [10]int {
		return [...]int{
			int(m.Kind), m.From, m.To, m.Term, m.LastIndex, m.PrevIndex, m.PrevTerm, m.Commit, m.Index, m.Round,
		}
	}
	sameContent := in.OK == out.OK && in.Command == out.Command && slices.Equal(in.Entries, out.Entries)
	if fields(in) != fields(out) || !sameContent {
		w.cluster.Fail(RulePassOn, "The snapshot of node %d ends at index %d. %s was called with %v, "+
			"but returned %v.",
			w.node.ID, w.node.Snapshot.Index, method, in, out)
	}
}

// completeLog reconstructs a complete log for a node whose snapshot ends at index. It returns the
// committed entries up to index, followed by rest[1:]. The first element of rest corresponds to
// index itself.
func (c *cluster) completeLog(index int, rest []raft.Entry) []raft.Entry {
	if index == 0 {
		return rest
	}
	log := make([]raft.Entry, index+1, index+len(rest)+1)
	for i := range log {
		log[i] = c.committed[i].entry
	}
	return append(log, rest[min(1, len(rest)):]...)
}

// restore replaces a node's table.
func (c *cluster) restore(n *node, table string) {
	c.Note("loads the snapshot")
	n.table = table
	n.loaded = strings.Fields(table)
	clear(n.executed)
}

// checkSnapshots checks one event against the rules of step 16 and updates the node's complete log.
// It returns false if the node's state is too inconsistent for the other checks to run.
func (c *cluster) checkSnapshots(n *node, in raft.Message) bool {
	old, current := n.seen.Snapshot, n.Snapshot
	isSnapshot := in.Kind == raft.InstallSnapshot
	startsInside := in.Kind == raft.Append && in.PrevIndex < old.Index
	// The log must still hold the marker for the snapshot's last entry, which has a term but no
	// command.
	isIntact := current.Index <= n.LastIndex() && n.Core.Log[current.Index] == raft.Entry{Term: current.Term}
	switch {
	case in.Kind != 0 && in.Term < n.Term && current != old:
		c.Fail(RuleOlderTerm, "Node %d is in term %d, but acted on %v.", n.ID, n.Term, in)
	case current.Index < old.Index || (isSnapshot && n.Commit < n.seen.Commit):
		c.Fail(RuleForward, "Node %d had a snapshot up to index %d and commit index %d. It now has a "+
			"snapshot up to index %d and commit index %d. Remember that a snapshot can be delayed or duplicated.",
			n.ID, old.Index, n.seen.Commit, current.Index, n.Commit)
	case current != old && isSnapshot && current != in.Snapshot:
		c.Fail(RuleInstall, "Node %d received %v, but the snapshot that it stored differs in %s. Store the "+
			"whole snapshot.",
			n.ID, in, differingFields(in.Snapshot, current))
	case current != old && !isSnapshot && current.Index > n.seen.Commit:
		c.Fail(RuleOnlyApplied, "Node %d had applied its log up to index %d, but now has a snapshot up to index %d.",
			n.ID, n.seen.Commit, current.Index)
	case !isIntact && startsInside:
		c.Fail(RuleBelow, "Node %d has a snapshot up to index %d. It received %v and overwrote discarded "+
			"entries. Step 12 mistakes their markers for conflicting entries, so it must not see such a message.",
			n.ID, old.Index, in)
	case !isIntact:
		c.Fail(RuleForward, "Node %d has a snapshot up to index %d, but truncated its log to before that "+
			"index. It may do so only when it installs a newer snapshot.", n.ID, current.Index)
	default:
		n.Log = n.seen.Log
		if current != old || !slices.Equal(n.Log[current.Index+1:], n.Core.Log[current.Index+1:]) {
			n.Log = c.completeLog(current.Index, n.Core.Log[current.Index:])
		}
		if current != old {
			n.snapshots = append(n.snapshots, current)
		}
		if current != old && !isSnapshot {
			c.checkCompaction(n)
		}
		if in.Term == n.Term && isSnapshot {
			c.checkInstallation(n, in)
		} else if in.Term == n.Term && in.Kind == raft.Append && (startsInside || n.intercepted) {
			// If the follower confirmed a lower index, the leader would resend the same message
			// forever.
			known := max(old.Index, in.PrevIndex+1)
			c.checkConfirmation(n, in, RuleBelow, min(known, in.PrevIndex+len(in.Entries)))
		}
		n.tables[n.Commit] = n.table
		return true
	}
	return false
}

// checkCompaction checks a snapshot that the node has just taken.
func (c *cluster) checkCompaction(n *node) {
	s := n.Snapshot
	c.Note("takes a snapshot up to index %d", s.Index)
	if term := n.Log[s.Index].Term; s.Term != term {
		c.Fail(RuleExact, "Node %d took a snapshot up to index %d with Term = %d, but that entry has term "+
			"%d. Elections and the next Append depend on this term.", n.ID, s.Index, s.Term, term)
	}
	if table, known := n.tables[s.Index]; !known || s.Table != table {
		c.Fail(RuleExact, "Node %d took a snapshot up to index %d with the table %q. That is not what table() "+
			"returned when Compact was called with that index. The node has applied its log up to index %d.",
			n.ID, s.Index, s.Table, n.seen.Commit)
	}
	if !c.showHarm {
		c.checkSessions(n)
	}
}

// checkSessions checks the sessions in the node's new snapshot. It restores them into another
// instance of the student's part that has applied only the first few writes, and then retries every
// write on that instance.
func (c *cluster) checkSessions(n *node) {
	s := n.Snapshot
	core := &raft.Core{
		ID: n.ID%c.Nodes() + 1, Nodes: c.Nodes(), Rand: rand.New(rand.NewPCG(0, 0)),
		State: raft.State{Log: []raft.Entry{{}}},
	}
	restored := c.parts.Snapshots(core)
	apply := func(command raft.Command) (reply protocol.Reply, executed bool) {
		reply = restored.Apply(command, func() protocol.Reply {
			executed = true
			return replyTo(command.Data)
		})
		return reply, executed
	}
	var writes []raft.Command
	lastSeq := map[uint64]int{}
	for _, entry := range n.Log[:s.Index+1] {
		if command := entry.Command; command.Seq > lastSeq[command.Client] {
			writes = append(writes, command)
			lastSeq[command.Client] = command.Seq
		}
	}
	// Give the instance some older sessions, so that Restore has to replace existing state.
	for _, command := range writes[:len(writes)/3] {
		apply(command)
	}
	core.Log = slices.Clone(n.Core.Log[:s.Index+1]) // as if the snapshot had been installed
	core.Snapshot = s
	core.Commit = s.Index
	restored.Restore(s.Sessions)
	fail := func(format string, args ...any) {
		c.Fail(RuleKeepSessions, "Node %d took a snapshot up to index %d, and the grader passed its "+
			"Sessions to Restore on another node. %s", n.ID, s.Index, fmt.Sprintf(format, args...))
	}
	for _, command := range writes {
		reply, executed := apply(command)
		if executed && command.Seq < lastSeq[command.Client] {
			fail("That node then executed a late duplicate of the write %q. The snapshot contains that "+
				"write as well as a later one from the same client. As in step 13, Apply must skip both.",
				command.Data)
		} else if executed {
			fail("That node then executed a retry of the write %q, which the snapshot already contains.", command.Data)
		}
		if command.Seq != lastSeq[command.Client] {
			continue
		}
		if want := replyTo(command.Data); reply != want {
			fail("A retry of the write %q then returned %v instead of %v.", command.Data, reply, want)
		}
		command.Seq++
		if _, executed := apply(command); !executed {
			fail("That node then skipped the write after %q, which the snapshot does not contain.", command.Data)
		}
	}
}

// checkInstallation checks how a follower handled a snapshot from its current leader.
func (c *cluster) checkInstallation(n *node, in raft.Message) {
	s := in.Snapshot
	before := n.seen.Log
	fail := func(rule, problem string) {
		c.Fail(rule, "Node %d had the log %s and commit index %d, and received %v. It now has the log %s "+
			"and commit index %d. %s", n.ID, show(before), n.seen.Commit, in, show(n.Log), n.Commit, problem)
	}
	matches := s.Index < len(before) && before[s.Index].Term == s.Term
	switch {
	case matches && commonPrefix(before, n.Log) < len(before):
		fail(RuleKeepSuffix, "It may already have confirmed the entries that it removed, and the leader "+
			"relies on that confirmation.")
	case !matches && n.Snapshot != s:
		fail(RuleInstall, "It does not have the snapshot's last entry, so it must store the snapshot in Snapshot.")
	case !matches && n.LastIndex() > s.Index:
		fail(RuleDropSuffix, "The entries after the snapshot's index followed a conflicting entry, so they "+
			"cannot match the leader's.")
	case n.Commit != max(n.seen.Commit, s.Index):
		fail(RuleInstall, "The message shows that the entries in the snapshot are committed, but says "+
			"nothing about later entries.")
	}
	c.checkConfirmation(n, in, RuleConfirm, s.Index)
}

// checkConfirmation checks that the node replied to in with a successful AppendReply. The reply's
// index must be no less than atLeast, and no greater than the last index at which the node's log
// matches the leader's.
func (c *cluster) checkConfirmation(n *node, in raft.Message, rule string, atLeast int) {
	atMost := commonPrefix(n.Log, c.leaderLogs[n.Term]) - 1
	i := slices.IndexFunc(n.sent, func(m raft.Message) bool { return m.Kind == raft.AppendReply && m.To == in.From })
	reply := "no AppendReply to the leader"
	if i >= 0 {
		if m := n.sent[i]; m.OK && m.Index >= atLeast && m.Index <= atMost {
			return
		}
		reply = n.sent[i].String()
	}
	c.Fail(rule, "Node %d has a snapshot up to index %d. It received %v and sent %s. To make progress, the "+
		"leader needs a reply with OK and an Index of at least %d. Their logs match up to index %d.",
		n.ID, n.Snapshot.Index, in, reply, atLeast, atMost)
}

// checkRetained checks that the node retains at most raft.MaxApplied applied entries. It is called
// after each tick, with the applied index from the start of that tick.
func (c *cluster) checkRetained(n *node, applied int) {
	if retained := applied - n.Snapshot.Index; retained > raft.MaxApplied {
		c.Fail(RuleBounded, "Node %d has applied its log up to index %d, and its snapshot ends at index "+
			"%d. It therefore retains %d applied entries, but MaxApplied is %d. Every node must compact "+
			"its log, regardless of its role.",
			n.ID, applied, n.Snapshot.Index, retained, raft.MaxApplied)
	}
}

// formatRetained formats the snapshot's index and the terms of the last entries after it, as in "S5
// [1 1|2]".
func formatRetained(core *raft.Core, limit int) string {
	index := core.Snapshot.Index
	if index == 0 {
		return formatLog(core.Log, core.Commit, limit)
	}
	return fmt.Sprintf("S%d %s", index, formatLog(core.Log[min(index, len(core.Log)):], core.Commit-index, limit))
}
