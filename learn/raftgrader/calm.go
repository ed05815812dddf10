package raftgrader

import (
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/learn/raft"
)

const (
	// calmTicks is the maximum length of the calm period. It is generous: a good solution needs
	// only a tenth of it.
	calmTicks = 800
	// drainTicks is how long the grader waits at the start of the calm period for delayed messages
	// to arrive.
	drainTicks = 30
	// stableTicks is how long a leader must remain in office during the calm period.
	stableTicks = 3 * raft.ElectionTicks
)

// calm tracks the cluster's progress during the calm period, the fault-free period at the end of a
// run that tests liveness. The cluster must agree on a leader, then serve a read without relying on
// a client write, and finally commit a write on all nodes.
type calm struct {
	// leader and term are the leadership that all nodes have agreed on, and since is the tick at
	// which they did. leader is 0 until then.
	leader, term, since int
	// reading is true while the grader's read is in flight, and hasRead once it has succeeded.
	reading, hasRead bool
	index            int // the log index of the final write
}

// all reports whether condition holds for every node.
func (c *cluster) all(condition func(*node) bool) bool {
	return !slices.ContainsFunc(c.nodes[1:], func(n *node) bool { return !condition(n) })
}

// checkCalm advances the checks of the calm period after each tick of a node. It stops the run once
// they have all passed.
//
// c.Calm is the number of ticks since the faults ended. c.parts holds the pieces of Raft that the
// student has written so far, and the checks skip the read if there is no Reads part yet, and the
// write if there is no Replication part. c.Fail ends the run with a broken rule and an explanation
// for the student.
func (c *cluster) checkCalm(n *node) {
	progress := &c.calm
	if c.Calm() < drainTicks {
		return
	}
	if progress.leader == 0 && c.all(func(other *node) bool { return other.Term == n.Term && other.Leader == n.ID }) {
		*progress = calm{leader: n.ID, term: n.Term, since: c.Now(), hasRead: c.parts.Reads == nil}
	}
	if progress.leader != 0 && (n.Term != progress.term || n.Leader != progress.leader) {
		c.Fail(RuleKeepLeader, "All nodes were following node %d in term %d on a perfect network, but then "+
			"node %d stopped following it.", progress.leader, progress.term, n.ID)
	}
	switch {
	// Only the agreed leader advances the checks, and it first waits for any read in flight.
	case n.ID != progress.leader || progress.reading:
	case !progress.hasRead:
		c.Note("a client reads")
		progress.reading = true
		c.read(n, func(err error) {
			progress.reading = false
			progress.hasRead = err == nil
		})
	case c.parts.Replication != nil && progress.index == 0:
		c.Note(`a client writes "last"`)
		if c.parts.Sessions == nil {
			c.propose(n, "last", 1)
		} else {
			c.write(n, "last")
		}
		progress.index = n.LastIndex()
	case c.Now()-progress.since >= stableTicks && c.all(func(n *node) bool { return n.Commit >= progress.index }):
		c.Stop()
	}
}

// Finish is called when a run reaches its time limit. It reports what the cluster failed to
// accomplish, if anything. Three kinds of runs are judged differently: those whose scenario
// supplies its own finish function, scripted runs, in which only the script starts elections, and
// runs with membership changes, which may replace the leader.
func (c *cluster) Finish() {
	switch p := c.calm; {
	case c.finish != nil:
		c.finish(c)
	case c.scripted:
		if c.unservedReads > 0 {
			c.Fail(RuleServeRead, "The leader's messages were lost for a moment, and it never served the "+
				"read. It must resend Confirm, and it must commit an entry from its own term even if "+
				"no client writes.")
		}
	case c.parts.Membership != nil:
		c.finishMembership()
	case p.leader == 0:
		c.Fail(RuleElect, "After %d ticks without faults, the nodes still do not agree on a leader. They "+
			"have started %d elections. Does each election use a new random timeout? Does a candidate try "+
			"again when it times out?",
			c.Calm(), c.elections)
	case !p.hasRead:
		n := c.nodes[p.leader]
		hint := "Does Start send Confirm, do the followers reply to it, and does Ready return the read's ID?"
		if n.Log[n.LastIndex()].Term != n.Term {
			hint = "It has no entry from its own term to commit, so it must propose an empty command."
		}
		c.Fail(RuleServeRead, "Node %d has been the leader of term %d for %d ticks on a perfect network, "+
			"but has not served a read. Its log is %s and its commit index is %d. %s",
			n.ID, n.Term, c.Now()-p.since, show(n.Log), n.Commit, hint)
	default:
		logs := ""
		for _, n := range c.nodes[1:] {
			logs += fmt.Sprintf(" Node %d has the log %s and commit index %d.", n.ID, show(n.Log), n.Commit)
		}
		c.Fail(RuleReplicate, "Node %d has been the leader for %d ticks on a perfect network, but index %d "+
			"is still not committed on all nodes.%s Does the leader keep sending, move back after a "+
			"rejection, and send its commit index even when it has no new entries?",
			p.leader, c.Now()-p.since, p.index, logs)
	}
}
