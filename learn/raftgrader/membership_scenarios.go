package raftgrader

import (
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/learn/raft"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file defines the scenarios for step 17 (membership changes). Most are written with script,
// which starts by electing node 1. In a script, ask sends a request to a node, write(node, count)
// issues client writes, fault injects a fault (simulator.Cut separates the listed nodes from the
// rest), and settle waits for a few rounds of messages. A learner is a new node that receives the
// log but does not vote yet.
//
// For example, newScript(event(1, simulator.Crash, 3)).ask(1, changeTo(1, 2, 4)) crashes node 3 in
// tick 1, elects node 1, and asks it to make nodes 1, 2 and 4 the voters. A distraction is a
// message that the grader forges in another node's name.
//
// In a scripted scenario, only the script starts elections. A Fixed plan is not shrunk after a
// failure, and a calm period is a final stretch without faults. The grader checks its rules
// throughout every run, and a scenario's finish function replaces the checks at the end.

// machines is the number of nodes in step 17. The first three are the initial voters.
const machines = 5

func changeTo(voters ...int) change { return change(raft.NewSet(voters...)) }

func membershipScenarios() []scenario {
	return []scenario{
		twoOfThree(), plainChanges(), slowLearner(), overlappingChanges(), overwrittenChange(), changeInSnapshot(),
		brokenVoter(), busyChange(), interruptedChange(), randomChanges(laterRandomRuns),
	}
}

func demonstrateChange(parts raft.Parts, seed uint64) *simulator.Result {
	plan := newScript().ask(1, changeTo(3, 4, 5)).wait(55).plan(machines)
	return demonstrate(plan, parts, seed)
}

// twoOfThree checks that the code from steps 11 to 13 uses Core.Quorum. Only two nodes are running,
// which is a majority of the three voters but not of all five nodes. If the write or the read
// stalls, blameQuorum points the student to the step that counted wrongly: 12 for commits, or 13
// for reads.
func twoOfThree() scenario {
	s := newScript(event(1, simulator.Crash, 3, 4, 5)).write(1, 1).settle().ask(1, read{}).settle().scripted(machines)
	s.plans[0].Fixed = true
	s.finish = func(c *cluster) {
		if n := c.nodes[1]; n.Commit < n.LastIndex() {
			c.blameQuorum(n, 12, "never committed index %d, although node 2 also has that entry", n.LastIndex())
		} else if c.unservedReads > 0 {
			c.blameQuorum(n, 13, "never served the read, although node 2 is reachable")
		}
	}
	return s
}

// withCalm returns the script's plan, followed by a calm period in which the change must complete.
func (s *script) withCalm() simulator.Plan {
	plan := s.plan(machines)
	// Scripts produce short logs, so half the usual time is enough.
	plan.Calm = calmTicks / 2
	return plan
}

// forgetLeader restarts a follower so that it is willing to vote again. A follower's clock does not
// advance in a scripted run, so it would otherwise consider its last leader alive forever and
// ignore all candidates. forgetLeader first waits for any heartbeats in flight to arrive.
func (s *script) forgetLeader(node int) *script {
	return s.wait(2).fault(simulator.Crash, node).fault(simulator.Restart, node)
}

// plainChanges replaces, adds and removes voters without any faults.
func plainChanges() scenario {
	s := scenario{showHarm: true}
	for _, target := range []change{changeTo(3, 4, 5), changeTo(1, 2, 3, 4), changeTo(2, 3)} {
		s.plans = append(s.plans, newScript().ask(1, target).withCalm())
	}
	return s
}

// brokenVoter adds a node while a voter is down. The change must not wait for that voter, whether
// or not it is part of the new configuration.
func brokenVoter() scenario {
	s := scenario{scripted: true}
	for _, target := range []change{changeTo(1, 2, 4), changeTo(1, 2, 3, 4)} {
		plan := newScript(event(1, simulator.Crash, 3)).ask(1, target).wait(raft.RequestTicks).plan(machines)
		plan.Fixed = true
		s.plans = append(s.plans, plan)
	}
	s.finish = func(c *cluster) {
		if config, _ := c.latest(c.nodes[1]); config.Next != 0 && !config.Joint {
			c.Fail(RulePromote, "Node 1 still has the configuration %v, although learner 4 has caught up. "+
				"Only learners need to catch up, so the leader must not wait for voter 3, which is down.", config)
		}
	}
	return s
}

// busyChange adds a node while a client writes in every tick, so the leader's last entry is never committed.
func busyChange() scenario {
	s := newScript().ask(1, changeTo(1, 2, 4))
	for range 4 * maxOverdueTicks {
		s.write(1, 1).wait(1)
	}
	result := s.scripted(machines)
	result.plans[0].Fixed = true
	result.reliable = true
	return result
}

// slowLearner isolates one of two learners, and sends the leader replies in its name that must not
// be taken as evidence that it has caught up.
func slowLearner() scenario {
	s := newScript().write(1, 1).ask(1, changeTo(1, 4, 5)).fault(simulator.Cut, 5).settle()
	// First send a rejection that names the leader's last index, and then a confirmation of index 0.
	s.ask(1, distraction{kind: raft.AppendReply, from: 5, atEnd: true}).settle()
	s.ask(1, distraction{kind: raft.AppendReply, from: 5, ok: true}).settle()
	// Elect node 2, and send it a confirmation of its whole log from the previous term.
	s.fault(simulator.Crash, 1).forgetLeader(3).elect(2).settle()
	s.ask(2, distraction{kind: raft.AppendReply, from: 5, termsAhead: -1, ok: true, atEnd: true})
	return s.settle().scripted(machines)
}

// overlappingChanges requests a second change at every moment of the first one.
func overlappingChanges() scenario {
	s := newScript().ask(1, changeTo(1, 2, 4))
	for range 30 {
		s.wait(1).ask(1, changeTo(1, 3, 5))
	}
	return s.scripted(machines)
}

// overwrittenChange has a new leader overwrite a configuration entry that only a learner has
// confirmed. The first leader is then reelected and adds the same learner again. It must not rely
// on the learner's earlier confirmation.
func overwrittenChange() scenario {
	s := newScript().fault(simulator.Cut, 1, 4).ask(1, changeTo(1, 2, 4)).write(1, enoughWrites).settle()
	s.forgetLeader(3).elect(2).write(2, 1).fault(simulator.Cut, 4).settle().settle()
	s.fault(simulator.Crash, 2).forgetLeader(3)
	return s.elect(1).ask(1, changeTo(1, 2, 4)).settle().settle().scripted(machines)
}

// changeInSnapshot compacts the configuration entry of an unfinished change into a snapshot, and
// then restarts all nodes.
func changeInSnapshot() scenario {
	s := newScript(event(1, simulator.Crash, 5)).ask(1, changeTo(1, 2, 5)).write(1, enoughWrites).settle()
	s.fault(simulator.Crash, 1, 2, 3)
	return scenario{plans: []simulator.Plan{s.withCalm()}}
}

// interruptedChange changes the voters from {1,2,3} to {3,4,5}, and partitions the network during
// each phase of the change. There are no client writes, so a new leader must make progress on its
// own.
func interruptedChange() (s scenario) {
	for delay := 1; delay < 20; delay += 2 {
		for _, side := range [][]int{{1}, {1, 2}, {1, 4, 5}} {
			run := newScript().ask(1, changeTo(3, 4, 5)).wait(delay).fault(simulator.Cut, side...)
			s.plans = append(s.plans, run.wait(2*longestTimeout).withCalm())
		}
	}
	return s
}

// randomChanges returns random plans in which about a third of the requests change the voters to a
// random set of at least two nodes.
func randomChanges(runs int) scenario {
	nodes := func(uint64) int { return machines }
	return randomPlans(runs, nodes, func(r *rand.Rand, _ int) (node int, content any) {
		if r.IntN(3) == 0 {
			var voters raft.Set
			for _, i := range r.Perm(machines)[:2+r.IntN(machines-1)] {
				voters |= raft.NewSet(i + 1)
			}
			content = change(voters)
		}
		return simulator.Leader, content
	})
}
