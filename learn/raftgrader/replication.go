package raftgrader

import (
	"slices"

	"github.com/prakashpandey/vegadb/learn/hang"
	"github.com/prakashpandey/vegadb/learn/raft"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file checks the rules of step 12 (log replication). The checks run after each event, that
// is, each call into the student's node n. The argument in is the message that the node handled, if
// any, n.seen is its state before the event, and n.sent holds the messages that it sent.
//
// The grader compares each node with two cluster-wide records: c.leaderLogs, the log of each term's
// leader, and c.committed, every entry that any leader has committed. A "confirmation" is a
// successful AppendReply. c.Fail ends the simulated run with a broken rule and an explanation for
// the student.

// maxEchoes is the number of empty Appends that a leader may send in response to confirmations
// while it has nothing new to send (see checkEchoes). A correct leader needs far fewer to propagate
// a new commit index.
const maxEchoes = 100

// commitment records an entry that has been committed, along with the leader that committed it and
// that leader's term.
type commitment struct {
	entry        raft.Entry
	leader, term int
	tooEarly     bool // whether committing it broke RuleCommitOwnTerm
}

// propose asks node n to propose data count times, and checks that a leader appends every copy to
// its log.
func (c *cluster) propose(n *node, data string, count int) {
	if n.Role != raft.Leader {
		c.Note("rejected: not the leader")
		return
	}
	entry := raft.Entry{Term: n.Term, Command: raft.Command{Data: data}}
	length := len(n.Log)
	c.observe(n, raft.Message{}, func() {
		// Only the last proposal goes through the node, which then saves all of them in one record.
		for range count - 1 {
			n.replication.Propose(entry.Command)
			hang.Progress()
		}
		n.Propose(entry.Command)
	})
	if n.Log[n.LastIndex()] != entry {
		c.Fail(RulePropose, "Node %d is the leader of term %d and was asked to propose %q, but its log %s "+
			"does not end with that entry.",
			n.ID, n.Term, data, show(n.Log))
	} else if len(n.Log) < length+count {
		c.Fail(RulePropose, "Node %d was asked to propose %q, but its log ends at index %d instead of %d. Every "+
			"proposal needs an entry of its own, even if it equals an earlier one or many entries are uncommitted.",
			n.ID, data, n.LastIndex(), length+count-1)
	}
}

// commonPrefix returns the length of the longest common prefix of two logs, which is the first
// index at which they differ.
func commonPrefix(a, b []raft.Entry) (index int) {
	for index < min(len(a), len(b)) && a[index] == b[index] {
		index++
	}
	return index
}

// checkReplication checks one event against the rules of step 12.
func (c *cluster) checkReplication(n *node, in raft.Message) {
	if n.Role == raft.Leader {
		c.checkLeaderLog(n)
		c.checkEchoes(n, in)
	} else {
		c.checkFollowerLog(n, in)
	}
	switch {
	case n.Commit < n.seen.Commit || n.Commit > n.LastIndex():
		c.Fail(RuleCommitGrows, "Node %d moved its commit index from %d to %d. Its last index is %d.",
			n.ID, n.seen.Commit, n.Commit, n.LastIndex())
	case n.Commit == n.seen.Commit:
	case n.Role == raft.Leader:
		c.checkLeaderCommit(n)
	default:
		for index := n.seen.Commit + 1; index <= n.Commit; index++ {
			if index >= len(c.committed) || c.committed[index].entry != n.Log[index] {
				c.Fail(RuleFollowerCommit, "After receiving %v, node %d committed index %d of its log %s, "+
					"but no leader has committed that entry. The leader's log is %s, and this message "+
					"shows only that the logs match up to index %d.",
					in, n.ID, index, show(n.Log), show(c.leaderLogs[n.Term]), in.PrevIndex+len(in.Entries))
			}
		}
	}
	// Some Appends are handled by the snapshot part and never reach the replication part.
	reachedReplication := in.PrevIndex >= n.Snapshot.Index && !n.intercepted
	if in.Kind == raft.Append && in.Term == n.Term && reachedReplication {
		c.checkAcceptance(n, in)
	}
}

// checkAcceptance checks that a follower that receives a matching Append stores all of its entries
// and adopts its commit index.
func (c *cluster) checkAcceptance(n *node, in raft.Message) {
	if in.PrevIndex > n.seen.LastIndex() || n.seen.Log[in.PrevIndex].Term != in.PrevTerm {
		return
	}
	last := in.PrevIndex + len(in.Entries)
	if last > n.LastIndex() || !slices.Equal(n.Log[in.PrevIndex+1:last+1], in.Entries) {
		c.Fail(RuleAccept, "Node %d had the log %s and received %v, which matches that log. Its log is now %s.",
			n.ID, show(n.seen.Log), in, show(n.Log))
	}
	if want := min(in.Commit, last); n.Commit < want {
		c.Fail(RuleAdoptCommit, "Node %d received %v, which shows that the logs match up to index %d. Its "+
			"commit index is %d, but should be %d. This applies even if the message contains no new entries.",
			n.ID, in, last, n.Commit, want)
	}
}

// checkLeaderLog checks that a leader only appends to its log, and that each Append that it sends
// is consistent with that log.
func (c *cluster) checkLeaderLog(n *node) {
	if commonPrefix(n.seen.Log, n.Log) < len(n.seen.Log) {
		c.Fail(RuleAppendOnly, "Node %d changed its log from %s to %s.", n.ID, show(n.seen.Log), show(n.Log))
	}
	if len(c.leaderLogs[n.Term]) != len(n.Log) {
		c.leaderLogs[n.Term] = slices.Clone(n.Log)
	}
	if n.becameLeader() {
		n.inherited = n.seen.LastIndex()
		c.checkCompleteness(n)
	}
	for _, m := range n.sent {
		if m.Kind != raft.Append {
			continue
		}
		if len(m.Entries) > raft.MaxEntries {
			c.Fail(RuleSendOwnLog, "Node %d sent %d entries in one Append, but MaxEntries is %d.",
				n.ID, len(m.Entries), raft.MaxEntries)
		}
		end := m.PrevIndex + 1 + len(m.Entries)
		fits := m.PrevIndex >= 0 && end <= len(n.Log)
		if !fits || n.Log[m.PrevIndex].Term != m.PrevTerm || !slices.Equal(m.Entries, n.Log[m.PrevIndex+1:end]) {
			c.Fail(RuleSendOwnLog, "Node %d has the log %s, but sent %v.", n.ID, show(n.Log), m)
		}
		if m.PrevIndex < n.inherited && !n.repliesOf(m.To).replied {
			c.Fail(RuleFirstGuess, "Node %d was elected with last index %d, but sent %v to node %d, which "+
				"has not rejected an Append in this term. Most followers already have those entries. Does "+
				"Lead initialize the next index for every follower?",
				n.ID, n.inherited, m, m.To)
		}
	}
}

// checkEchoes detects a leader that responds to every successful AppendReply with another Append.
// With such a leader, each heartbeat starts an exchange that never ends, but the traffic grows too
// slowly to reach the simulator's own limit.
func (c *cluster) checkEchoes(n *node, in raft.Message) {
	if n.becameLeader() || n.Commit != n.seen.Commit || len(n.Log) != len(n.seen.Log) {
		n.echoes = 0
	}
	isEmpty := func(m raft.Message) bool { return m.Kind == raft.Append && len(m.Entries) == 0 }
	if in.Kind == raft.AppendReply && in.OK && slices.ContainsFunc(n.sent, isEmpty) {
		n.echoes++
	}
	if n.echoes > maxEchoes {
		c.Fail(simulator.RuleNoFlood, "Node %d has responded to %d confirmations with an empty Append, "+
			"although it had nothing new to send. Each of those Appends triggers another confirmation. If "+
			"a follower is up to date, wait for the timer.",
			n.ID, n.echoes)
	}
}

// checkCompleteness checks that a new leader has every entry that was committed in an earlier term.
// The Raft paper calls this the Leader Completeness property.
func (c *cluster) checkCompleteness(n *node) {
	for index, committed := range c.committed {
		if committed.term >= n.Term || (index < len(n.Log) && n.Log[index] == committed.entry) {
			continue
		}
		rule := RuleComplete
		if committed.tooEarly {
			rule = RuleCommitOwnTerm
		}
		c.Fail(rule, "In term %d, node %d committed the entry with index %d and term %d, because a majority had "+
			"it. Now node %d has won term %d with the log %s, and will overwrite that entry.",
			committed.term, committed.leader, index, committed.entry.Term, n.ID, n.Term, show(n.Log))
	}
}

// checkFollowerLog checks that a follower changes its log only to match the leader's, and confirms
// only entries that do match.
func (c *cluster) checkFollowerLog(n *node, in raft.Message) {
	leaderLog := c.leaderLogs[n.Term]
	kept := commonPrefix(n.seen.Log, n.Log)
	matching := commonPrefix(n.Log, leaderLog)
	fail := func(rule, problem string) {
		c.Fail(rule, "Node %d had the log %s and received %v. Its log is now %s, and the leader's is %s. %s",
			n.ID, show(n.seen.Log), in, show(n.Log), show(leaderLog), problem)
	}
	// The node removed entries, and now shares a shorter prefix with the leader than before.
	if kept < len(n.seen.Log) && commonPrefix(n.seen.Log, leaderLog) > matching {
		fail(RuleTruncate, "It removed entries that it may already have confirmed. Remember that a "+
			"message can be delayed or duplicated.")
	}
	// The node added entries, but its log is not a prefix of the leader's.
	if kept < len(n.Log) && matching < len(n.Log) {
		fail(RuleMatching, "The new entries are at the wrong index, or are next to entries that the "+
			"leader does not have.")
	}
	for _, m := range n.sent {
		// matching is the first index at which the logs differ, so this reply confirms too much.
		if m.Kind == raft.AppendReply && m.OK && m.Index >= matching {
			if in.PrevIndex >= matching {
				fail(RuleMatching, "It replied with OK.")
			}
			c.Fail(RuleHonestAck, "Node %d replied to %v with %v, but its log %s matches the leader's log "+
				"%s only up to index %d.", n.ID, in, m, show(n.Log), show(leaderLog), matching-1)
		}
	}
}

// checkLeaderCommit checks a leader that has just advanced its commit index, and records the newly
// committed entries. A quorum must have confirmed the index, and the entry must be from the
// leader's own term (figure 8 of the Raft paper). If the scenario sets showHarm, breaking the
// second rule is only recorded, so that checkCompleteness can later show the student the entry
// being lost.
func (c *cluster) checkLeaderCommit(n *node) {
	copies := n.supporters(func(r *peerReplies) bool { return r.matched >= n.Commit })
	if !c.isQuorum(n, copies) {
		c.blameQuorum(n, 12, "committed index %d, which only %v have confirmed", n.Commit, copies)
		c.Fail(RuleCommitMajority, "Node %d committed index %d, which %d of %d nodes have confirmed in term %d, "+
			"including itself. A confirmation counts only in its own term, and only up to its Index.",
			n.ID, n.Commit, copies.Len(), c.Nodes(), n.Term)
	}
	term := n.Log[n.Commit].Term
	tooEarly := term != n.Term
	if tooEarly {
		c.Note("commits an entry from term %d, although its own term is %d", term, n.Term)
		if !c.showHarm {
			c.Fail(RuleCommitOwnTerm, "Node %d is the leader of term %d, but committed index %d, which is "+
				"from term %d. A later leader could still overwrite that entry.", n.ID, n.Term, n.Commit, term)
		}
	}
	for index := len(c.committed); index <= n.Commit; index++ {
		c.committed = append(c.committed, commitment{n.Log[index], n.ID, n.Term, tooEarly})
	}
}
