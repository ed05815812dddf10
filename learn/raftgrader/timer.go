package raftgrader

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/learn/raft"
)

const (
	// Both limits have one tick to spare, because it does not matter whether a timer counts the first tick.
	shortestTimeout = raft.ElectionTicks - 1
	longestTimeout  = 2 * raft.ElectionTicks
	// maxRepeats is more equal timeouts in a row than chance produces.
	maxRepeats = 30
)

// timer is what the grader can infer about a node's election timer.
type timer struct {
	required restart  // the last event at which the timer had to restart
	allowed  restart  // the last event at which it was allowed to
	suspects []string // the events since then, at which it had to keep running

	timeout, repeats int // the last timeout, and how often in a row it has been repeated
}

type restart struct {
	age    int // in ticks
	reason string
}

func (t *timer) mustRestart(reason string) {
	t.required = restart{reason: reason}
	t.mayRestart(reason)
}

func (t *timer) mayRestart(reason string) {
	t.allowed = restart{reason: reason}
	t.suspects = t.suspects[:0]
}

func (t *timer) mustKeepRunning(event string) {
	if !slices.Contains(t.suspects, event) {
		t.suspects = append(t.suspects, event)
	}
}

// followTimer records what a message means for the node's timer. leader has won the node's term, or is 0.
func (n *node) followTimer(in raft.Message, leader int) {
	granted := slices.ContainsFunc(n.sent, func(m raft.Message) bool { return m.Kind == raft.VoteReply && m.OK })
	repeatsVote := n.Term == n.seen.Term && n.Vote == n.seen.Vote
	switch t := &n.timer; {
	case n.seen.Role == raft.Leader && n.Role != raft.Leader:
		t.mustRestart("stopped being the leader")
	case in.Term < n.Term:
		t.mustKeepRunning("got a message of an older term")
	case in.Kind == raft.Heartbeat:
		t.mustRestart("got a heartbeat")
	case granted && repeatsVote:
		t.mayRestart("repeated its vote")
	case granted:
		t.mustRestart("granted a vote")
	case in.From == leader:
		t.mayRestart("heard from its leader")
	default:
		if in.Term > n.seen.Term {
			t.mustKeepRunning("adopted a newer term")
		}
		if in.Kind == raft.VoteRequest {
			t.mustKeepRunning("refused a vote")
		} else if in.Term == n.seen.Term {
			t.mustKeepRunning("got a message from a node that does not lead")
		}
	}
}

// checkTimeout is called when a node has started an election.
func (c *cluster) checkTimeout(n *node) {
	if c.parts.Membership != nil {
		return // The timer of a node without a vote stands still, so the grader cannot follow it.
	}
	t := &n.timer
	if t.required.age < shortestTimeout {
		c.Fail(RuleWait, "Node %d started an election only %d ticks after it %s. Did its timer restart then?",
			n.ID, t.required.age, t.required.reason)
	}
	if t.required.age != t.timeout {
		t.timeout = t.required.age
		t.repeats = 0
	}
	t.repeats++
	if t.repeats >= maxRepeats {
		c.Fail(RuleNewTimeout, "Node %d waited exactly %d ticks before each of its last %d elections. Two nodes "+
			"with the same timeout can split the vote forever.", n.ID, t.timeout, t.repeats)
	}
	t.mustRestart("started its last election")
}

// checkOverdue is called after each tick of a follower or a candidate.
func (c *cluster) checkOverdue(n *node) {
	t := &n.timer
	if t.allowed.age < longestTimeout || c.parts.Membership != nil {
		return
	}
	overdue := fmt.Sprintf("Node %d %s %d ticks ago, so even the longest timeout has run out. But it has not "+
		"started an election in a new term.", n.ID, t.allowed.reason, t.allowed.age)
	if len(t.suspects) == 0 {
		c.Fail(RuleTimeout, "%s Tick must count down a timeout, on a candidate too.", overdue)
		return
	}
	c.Fail(RuleKeepTimer, "%s Did its timer restart when it %s? It must keep running then. Otherwise a node that "+
		"cannot win could delay one that can, again and again.", overdue, strings.Join(t.suspects, ", or when it "))
}
