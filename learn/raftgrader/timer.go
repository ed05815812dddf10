package raftgrader

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/learn/raft"
)

const (
	// The bounds for an election timeout. Each allows one extra tick, because a solution may or may
	// not count the tick in which the timer is reset.
	shortestTimeout = raft.ElectionTicks - 1
	longestTimeout  = 2 * raft.ElectionTicks
	// maxRepeats is the number of consecutive identical timeouts at which the grader concludes that
	// they are not random.
	maxRepeats = 30
)

// timer is the grader's model of a node's election timer. The grader cannot see the real timer, and
// some resets are optional, so it tracks two bounds. An election is too early if it comes too soon
// after the last required reset, and overdue if it has not started long after the last allowed
// reset.
type timer struct {
	required timerReset // the last event at which the node had to reset the timer
	allowed  timerReset // the last event at which the node was allowed to reset it
	suspects []string   // the events since then that must not reset it

	timeout, repeats int // the last timeout, and how many times in a row it has occurred
}

// timerReset describes an event that resets the timer.
type timerReset struct {
	age    int // in ticks
	reason string
}

// mustReset records an event at which the node is required to reset its timer. Here and below, the
// string completes the sentence "Node 1 ..." in a failure message.
func (t *timer) mustReset(reason string) {
	t.required = timerReset{reason: reason}
	t.mayReset(reason)
}

// mayReset records an event at which the node is allowed to reset its timer.
func (t *timer) mayReset(reason string) {
	t.allowed = timerReset{reason: reason}
	t.suspects = t.suspects[:0]
}

// mustKeepRunning records an event that must not reset the timer. If the election is later overdue,
// the failure message lists these events as possible causes.
func (t *timer) mustKeepRunning(event string) {
	if !slices.Contains(t.suspects, event) {
		t.suspects = append(t.suspects, event)
	}
}

// followTimer updates the timer model after the node has handled the message in. leader is the
// winner of the node's current term, or 0 if there is none.
func (n *node) followTimer(in raft.Message, leader int) {
	granted := slices.ContainsFunc(n.sent, func(m raft.Message) bool { return m.Kind == raft.VoteReply && m.OK })
	repeatsVote := n.Term == n.seen.Term && n.Vote == n.seen.Vote
	switch t := &n.timer; {
	case n.seen.Role == raft.Leader && n.Role != raft.Leader:
		t.mustReset("stopped being the leader")
	case in.Term < n.Term:
		t.mustKeepRunning("received a message from an older term")
	case in.Kind == raft.Heartbeat:
		t.mustReset("got a heartbeat")
	case granted && repeatsVote:
		t.mayReset("granted the same vote again")
	case granted:
		t.mustReset("granted a vote")
	case in.From == leader:
		t.mayReset("heard from its leader")
	default:
		if in.Term > n.seen.Term {
			t.mustKeepRunning("adopted a newer term")
		}
		if in.Kind == raft.VoteRequest {
			t.mustKeepRunning("refused a vote")
		} else if in.Term == n.seen.Term {
			t.mustKeepRunning("received a message from a node that is not the leader")
		}
	}
}

// checkTimeout is called when a node starts an election. It checks that the node waited long enough
// and that its timeouts vary.
func (c *cluster) checkTimeout(n *node) {
	if c.parts.Membership != nil {
		// The timer is paused while a node may not campaign, so the grader cannot model it.
		return
	}
	t := &n.timer
	if t.required.age < shortestTimeout {
		c.Fail(RuleWait, "Node %d started an election only %d ticks after it %s. Did it reset its "+
			"timer at that point?",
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
	t.mustReset("started its last election")
}

// checkOverdue checks that a follower or candidate has not missed its election timeout. It is
// called after each of the node's ticks.
func (c *cluster) checkOverdue(n *node) {
	t := &n.timer
	if t.allowed.age < longestTimeout || c.parts.Membership != nil {
		return
	}
	overdue := fmt.Sprintf("Node %d %s %d ticks ago, so even the longest timeout has expired, but it has "+
		"not started an election in a new term.", n.ID, t.allowed.reason, t.allowed.age)
	if len(t.suspects) == 0 {
		c.Fail(RuleTimeout, "%s Tick must advance the election timer on candidates as well as followers.", overdue)
		return
	}
	c.Fail(RuleKeepTimer, "%s Did it reset its timer when it %s? The timer must keep running in that case. "+
		"Otherwise, a node that cannot win could repeatedly delay one that can.",
		overdue, strings.Join(t.suspects, ", or when it "))
}
