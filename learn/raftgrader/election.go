package raftgrader

import (
	"slices"

	"github.com/prakashpandey/vegadb/learn/raft"
)

// This file checks the student's leader election. The grader keeps its own records, so that it need
// not trust the node: c.leaders holds the winner of each term, n.votes the node's vote in each
// term, and n.sent the messages that the node sent during the current call. c.Fail ends the
// simulated run with a broken rule and an explanation for the student. c.parts.Membership is set
// only in step 17 of the course, where the set of voters can change and a removed leader may step
// down.

// checkElection checks one event against the rules of step 11 (elections). An event is one call
// into the student's node n: in is the message that it handled, or the zero Message for a tick or a
// request, and n.seen is its state before the call.
//
// Only the first failure in a run is reported, so the checks are ordered to find a cause before its
// effects.
func (c *cluster) checkElection(n *node, in raft.Message) {
	c.checkTerm(n, in)
	// A term that is higher than both the node's previous term and the message's can only come from
	// starting an election.
	if n.Term > max(n.seen.Term, in.Term) {
		c.checkNewElection(n)
	} else if in.Kind != 0 {
		n.followTimer(in, c.leaders[n.Term])
	}
	c.checkVotes(n, in)
	c.checkRole(n, in)
}

// checkTerm checks that the node's term never decreases, that the node adopts a newer term, and
// that it does not act on a message from an older term.
func (c *cluster) checkTerm(n *node, in raft.Message) {
	old := &n.seen
	switch {
	case n.Term < old.Term:
		c.Fail(RuleTermGrows, "Node %d went from term %d back to term %d.", n.ID, old.Term, n.Term)
	case in.Term > old.Term && (n.Term != in.Term || n.Role != raft.Follower):
		c.Fail(RuleNewerTerm, "Node %d was in term %d and received %v. It is now a %v in term %d.",
			n.ID, old.Term, in, n.Role, n.Term)
	// Forward is exempt, because a leader proposes a forwarded client write regardless of the
	// sender's term.
	case in.Kind != 0 && in.Kind != raft.Forward && in.Term < old.Term:
		sameRole := n.Role == old.Role && n.Leader == old.Leader
		if !sameRole || n.Commit != old.Commit || !sameState(n.state(), old.State) {
			c.Fail(RuleOlderTerm, "Node %d is in term %d, but acted on %v.", n.ID, old.Term, in)
		}
		for _, m := range n.sent {
			if m.OK || m.Kind == raft.ConfirmReply {
				c.Fail(RuleOlderTerm, "Node %d replied to %v with %v.", n.ID, in, m)
			}
		}
	}
}

// checkNewElection checks a node that has just increased its term on its own to start an election.
func (c *cluster) checkNewElection(n *node) {
	c.elections++
	if n.seen.Role == raft.Leader {
		c.Fail(RuleKeepLeading, "Node %d was the leader of term %d, but started a new election.", n.ID, n.seen.Term)
	}
	c.checkTimeout(n)
	if n.Term != n.seen.Term+1 {
		c.Fail(RuleCampaign, "Node %d went from term %d to term %d.", n.ID, n.seen.Term, n.Term)
	}
	for _, peer := range n.Peers() {
		asksPeer := func(m raft.Message) bool { return m.Kind == raft.VoteRequest && m.To == peer }
		if !slices.ContainsFunc(n.sent, asksPeer) {
			c.Fail(RuleCampaign, "Node %d started an election for term %d, but did not send a VoteRequest "+
				"to node %d. It may need that vote, because any of the other nodes may be down.",
				n.ID, n.Term, peer)
		}
	}
}

// checkVotes checks the votes that the node requested, granted or withheld during the event.
func (c *cluster) checkVotes(n *node, in raft.Message) {
	last := n.LastIndex()
	lastTerm := n.Log[last].Term
	upToDate := in.LastTerm > lastTerm || (in.LastTerm == lastTerm && in.LastIndex >= last)
	failOnLogs := func(rule, verb string) {
		c.Fail(rule, "Node %d %s node %d in term %d. Its own last entry has index %d and term %d, and the "+
			"candidate's last entry has index %d and term %d. The log with the later term is more up to "+
			"date, and the index only breaks a tie.",
			n.ID, verb, in.From, n.Term, last, lastTerm, in.LastIndex, in.LastTerm)
	}
	recordVote := func(candidate int) {
		if earlier := n.votes[n.Term]; earlier != 0 && earlier != candidate {
			c.Fail(RuleOneVote, "In term %d, node %d voted for node %d and then for node %d.",
				n.Term, n.ID, earlier, candidate)
		}
		n.votes[n.Term] = candidate
	}
	for _, m := range n.sent {
		switch {
		case m.Kind == raft.VoteRequest:
			recordVote(n.ID)
			if n.Role != raft.Candidate || m.Term != n.Term || m.LastIndex != last || m.LastTerm != lastTerm {
				c.Fail(RuleDescribeLog, "Node %d is a %v in term %d with the log %s, and sent %v.",
					n.ID, n.Role, n.Term, show(n.Log), m)
			}
		case m.Kind == raft.VoteReply && m.OK:
			recordVote(m.To)
			if in.Kind == raft.VoteRequest && !upToDate {
				failOnLogs(RuleUpToDate, "voted for")
			}
		}
	}
	votedFor := n.votes[n.Term]
	// The node was free to vote for this up-to-date candidate, but did not. A node that already
	// knows the term's leader may decline.
	if in.Kind == raft.VoteRequest && in.Term == n.Term && upToDate && votedFor == 0 && n.Leader == 0 {
		if n.Vote != 0 && n.Vote != in.From {
			c.Fail(RuleGrantVote, "Node %d rejected the vote request from node %d in term %d. Its Vote is "+
				"still %d, which is left over from an earlier term.",
				n.ID, in.From, n.Term, n.Vote)
		}
		failOnLogs(RuleGrantVote, "did not vote for")
	}
	if votedFor != 0 && n.Vote != votedFor {
		c.Fail(RuleRecordVote, "Node %d has voted for node %d in term %d, but its Vote is %d. "+
			"It could now vote a second time.", n.ID, votedFor, n.Term, n.Vote)
	}
}

// checkRole checks that the node's Role and Leader are consistent with the votes and heartbeats
// that it has received.
func (c *cluster) checkRole(n *node, in raft.Message) {
	voters := n.supporters(func(r *peerReplies) bool { return r.voted })
	votes := voters.Len()
	if n.becameLeader() {
		if !c.isQuorum(n, voters) {
			// In step 17, blameQuorum reports a more specific failure. 11 is the step whose code
			// counts the votes.
			c.blameQuorum(n, 11, "became the leader with votes from %v", voters)
			c.Fail(RuleMajority, "Node %d became the leader of term %d with votes from %d of %d nodes, "+
				"including its own. Rejections, duplicates and votes from earlier terms do not count.",
				n.ID, n.Term, votes, c.Nodes())
		}
		// Any two majorities overlap, so RuleOneVote guarantees that this term has no other leader.
		c.leaders[n.Term] = n.ID
		n.silence = map[stream]int{}
	}
	if n.Role == raft.Candidate && c.isQuorum(n, voters) {
		c.blameQuorum(n, 11, "has votes from %v, but is still a candidate", voters)
		c.Fail(RuleWin, "Node %d has votes from %d of %d nodes, but is still a candidate.", n.ID, votes, c.Nodes())
	}
	if n.steppedDown() && c.parts.Membership == nil {
		c.Fail(RuleKeepLeading, "Node %d was the leader of term %d, but is now a %v in the same term. No "+
			"other node can lead that term, so the cluster has to wait for a new election.", n.ID, n.Term, n.Role)
	}
	if in.Kind == raft.Heartbeat && in.Term == n.Term {
		if n.Role != raft.Follower || n.Leader != in.From {
			c.Fail(RuleFollow, "Node %d received %v from node %d. It is now a %v, and its Leader is %d.",
				n.ID, in, in.From, n.Role, n.Leader)
		}
	}
	if (n.Leader != 0 || n.Role == raft.Leader) && n.Leader != c.leaders[n.Term] {
		c.Fail(RuleKnowLeader, "Node %d is a %v in term %d, and its Leader is %d. It should be %d.",
			n.ID, n.Role, n.Term, n.Leader, c.leaders[n.Term])
	}
	for _, m := range n.sent {
		if (m.Kind == raft.Heartbeat || m.Kind == raft.Append) && n.Role != raft.Leader {
			c.Fail(RuleOnlyLeader, "Node %d is a %v, but sent %v.", n.ID, n.Role, m)
		} else if n.Role == raft.Leader {
			if m.Kind == raft.InstallSnapshot {
				m.Kind = raft.Append // a snapshot takes the place of an Append
			}
			n.silence[stream{m.Kind, m.To}] = 0
		}
	}
}

func (n *node) becameLeader() bool {
	return n.Role == raft.Leader && (n.seen.Role != raft.Leader || n.seen.Term != n.Term)
}

// steppedDown reports whether the node gave up its leadership without seeing a newer term.
func (n *node) steppedDown() bool {
	return n.seen.Role == raft.Leader && n.Role != raft.Leader && n.Term == n.seen.Term
}

// checkSilence checks that a leader sends the given kind of message to every peer regularly. It is
// called after each of the leader's ticks.
func (c *cluster) checkSilence(n *node, kind raft.Kind, name, rule string) {
	for _, peer := range n.Peers() {
		s := stream{kind, peer}
		n.silence[s]++
		if ticks := n.silence[s]; ticks > raft.HeartbeatTicks+1 {
			c.Fail(rule, "Node %d is the leader, but has sent no %s to node %d for %d ticks.",
				n.ID, name, peer, ticks)
		}
	}
}
