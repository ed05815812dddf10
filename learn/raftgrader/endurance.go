package raftgrader

import (
	"fmt"

	"github.com/prakashpandey/vegadb/learn/raft"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file defines the scenarios with long outages and long histories. Each event costs time in
// proportion to the length of the log, so the scenarios that build long logs stop at a lower length
// than the others. Crashes serve as outages, because a node that is merely isolated would start
// elections, and the new leader would hide the mistakes of the old one.

// enduranceScenarios returns the scenarios of the given length for the most advanced of the parts.
func enduranceScenarios(parts raft.Parts, length int) (scenarios []scenario) {
	add := func(limit int, builders ...func(length int) scenario) {
		for _, build := range builders {
			if length <= limit {
				scenarios = append(scenarios, build(length))
			}
		}
	}
	// All proposals are identical. From step 13 on, they must be empty, because they have no session.
	l := logScenarios{data: "a"}
	if parts.Sessions != nil {
		l.data = ""
	}
	switch {
	case parts.Membership != nil:
		add(simulator.Longest, stalledChange)
		add(simulator.Longer, lonelyMembers, buriedChange)
		add(simulator.Long, manyChanges)
	case parts.Snapshots != nil:
		add(simulator.Longest, missedSnapshot)
		add(simulator.Longer, l.minority, repeatedSnapshot)
		add(simulator.Long, l.farBehind, l.steady)
	case parts.Reads != nil:
		add(simulator.Longest, unconfirmedReads, manyRecords)
		add(simulator.Longer, l.minority, manyReads)
		add(simulator.Long, l.divergent)
		add(simulator.Short, waitingReads)
	case parts.Replication != nil:
		add(simulator.Longest, l.minority)
		add(simulator.Longer, l.absentNodes, l.farBehind)
		add(simulator.Long, l.divergent, l.steady)
	default:
		add(simulator.Longest, absentVoters, isolatedLeader)
		add(simulator.Longer, manyElections, persistentPeer)
	}
	return scenarios
}

// work runs a workload for the given number of ticks. The script's next event ends it.
func (s *script) work(load simulator.Workload, ticks int) *script {
	s.events = append(s.events, load.Event(s.now))
	return s.wait(ticks)
}

// fixed returns a scripted scenario that is not shrunk, because finish relies on all its events.
func (s *script) fixed(nodes int, finish func(*cluster)) scenario {
	result := s.scripted(nodes)
	result.plans[0].Fixed = true
	result.finish = finish
	return result
}

// recovers returns a scenario in which all clocks run. The calm period leaves enough time for a
// slow leader to search for and send the given number of entries.
func (s *script) recovers(nodes, entries int) scenario {
	plan := s.plan(nodes)
	plan.Calm = calmTicks + 3*raft.HeartbeatTicks*entries
	// Shrinking a long log takes too long.
	plan.Fixed = entries > simulator.Short
	return scenario{plans: []simulator.Plan{plan}}
}

// absentVoters makes a candidate lose about length elections, after which its peers return with a
// much older term.
func absentVoters(length int) scenario {
	elections := min(length, simulator.Longer)
	return newScript(event(1, simulator.Crash, 2, 3)).wait(elections*longestTimeout*3/4).recovers(3, 0)
}

// isolatedLeader separates a leader from the other two nodes, which form a stable cluster.
func isolatedLeader(length int) scenario {
	return newScript().wait(3*longestTimeout).fault(simulator.Cut, simulator.Leader).wait(length).recovers(3, 0)
}

// manyElections makes the nodes campaign in turn.
func manyElections(length int) scenario {
	const interval = 3
	load := simulator.Workload{
		Text: "the nodes time out in turn",
		Round: func(round int, request func(int, any)) {
			if round%interval == 0 {
				request(1+round/interval%3, timeout{})
			}
		},
	}
	return newScript().work(load, interval*length).scripted(3)
}

// persistentPeer keeps sending a candidate the same messages, none of which may sway it.
func persistentPeer(length int) scenario {
	load := simulator.Repeat("node 2 repeats its vote, and node 3 sends outdated messages", 1,
		distraction{kind: raft.VoteReply, from: 2, ok: true},
		distraction{kind: raft.VoteReply, from: 3},
		distraction{kind: raft.VoteRequest, from: 3},
		distraction{kind: raft.Heartbeat, from: 3, termsAhead: -1})
	return newScript(event(1, simulator.Crash, 2, 3, 4, 5)).work(load, length).scripted(5)
}

// logScenarios builds the scenarios that steps 12, 13 and 16 share.
type logScenarios struct{ data proposal }

// minority leaves a leader with a single follower out of four. The entries that it appends during
// that time must neither be committed nor be abandoned.
func (l logScenarios) minority(length int) scenario {
	s := newScript().ask(1, l.data).settle().fault(simulator.Crash, 3, 4, 5)
	return s.ask(1, burst{l.data, enoughWrites}).wait(length).ask(1, l.data).settle().recovers(5, 0)
}

// absentNodes returns two plans. In the first, the cluster commits entries without one follower. In
// the second, a follower with an uncommitted entry is the only running node.
func (l logScenarios) absentNodes(length int) scenario {
	s := newScript().fault(simulator.Crash, 3).ask(1, l.data).wait(length).ask(1, l.data).settle().recovers(3, 0)
	alone := newScript().fault(simulator.Crash, 3, 4, 5).ask(1, l.data).settle().fault(simulator.Crash, 1)
	s.plans = append(s.plans, alone.wait(length).recovers(5, 0).plans...)
	return s
}

// farBehind lets an isolated leader append many entries. Copying all of them would take too long, so
// the scenario requires only that the leader is making progress after the partition has healed.
func (l logScenarios) farBehind(length int) scenario {
	s := newScript().fault(simulator.Cut, 1).ask(1, burst{l.data, length}).settle()
	s.fault(simulator.Cut, 3).wait(2 * longestTimeout)
	return s.fixed(3, func(c *cluster) {
		leader, follower := c.nodes[1], c.nodes[2]
		isStuck := c.Now()-follower.progressAt > longestTimeout
		if isStuck && follower.LastIndex() < leader.LastIndex() {
			c.Fail(RuleReplicate, "The log of node 1 ends at index %d, and the log of node 2 at index %d. For %d "+
				"ticks, the leader has neither moved further back nor sent the missing entries. It must do so "+
				"however far a follower is behind.",
				leader.LastIndex(), follower.LastIndex(), c.Now()-follower.progressAt)
		}
	})
}

// divergent gives two nodes long logs that differ only in their terms. A new leader has to search
// all the way back, and a follower has to replace its whole log.
func (l logScenarios) divergent(length int) scenario {
	s := newScript(event(1, simulator.Crash, 3)).fault(simulator.Cut, 1).ask(1, burst{l.data, length}).wait(1)
	s.fault(simulator.Crash, 1).fault(simulator.Restart, 3).elect(2)
	s.fault(simulator.Cut, 2).ask(2, burst{l.data, length}).wait(1).fault(simulator.Crash, 2)
	return s.fault(simulator.Restart, 2).fault(simulator.Heal).elect(2).recovers(3, length)
}

// steady proposes an entry in every tick while one follower is down.
func (l logScenarios) steady(length int) scenario {
	load := simulator.Repeat("a client proposes the same command in every tick", 1, l.data)
	return newScript().fault(simulator.Crash, 3).work(load, length).recovers(3, length)
}

// servesLastRead checks that the leader has served the last read of a scripted run.
func servesLastRead(c *cluster) {
	if !c.servedLastRead {
		c.Fail(RuleServeRead, "Node 1 never served the last read, although it could reach a majority in time. "+
			"It must keep resending Confirm, however long its followers have been silent.")
	}
}

// unconfirmedReads sends reads to a leader at both ends of a long time without a majority.
func unconfirmedReads(length int) scenario {
	s := newScript().write(1, 1).settle().fault(simulator.Crash, 3, 4, 5).ask(1, read{}).wait(length)
	s.fault(simulator.Cut, 1).ask(1, read{}).wait(raft.RequestTicks)
	// The last read waits for as long as it can while still leaving time for a few retries.
	s.ask(1, read{}).wait(raft.RequestTicks-longestTimeout).fault(simulator.Restart, 3).fault(simulator.Heal)
	return s.wait(longestTimeout).fixed(5, servesLastRead)
}

// manyReads checks that the leader still needs, and still accepts, a fresh confirmation after many
// reads.
func manyReads(length int) scenario {
	s := newScript(event(1, simulator.Crash, 3)).write(1, 1).settle()
	s.work(simulator.Repeat("a client reads in every tick", 1, read{}), length).fault(simulator.Cut, 3).settle()
	s.fault(simulator.Cut, 1).ask(1, read{}).ask(1, lateCopy{raft.ConfirmReply, 2}).wait(2)
	return s.fault(simulator.Heal).wait(raft.RequestTicks).fixed(3, servesLastRead)
}

// waitingReads makes many reads wait for the same confirmation.
func waitingReads(length int) scenario {
	s := newScript(event(1, simulator.Crash, 3)).write(1, 1).settle().fault(simulator.Cut, 1)
	for range length {
		s.ask(1, read{})
	}
	return s.wait(2).fault(simulator.Heal).wait(raft.RequestTicks).fixed(3, func(c *cluster) {
		if c.unservedReads > 0 {
			c.Fail(RuleServeRead, "Node 1 never served %d of the %d reads that were waiting.", c.unservedReads, length)
		}
	})
}

// manyRecords restarts a node whose entries are followed by many records that only change its term.
func manyRecords(length int) scenario {
	s := newScript().write(1, 2).settle().fault(simulator.Crash, 1, 3)
	newTerm := distraction{kind: raft.VoteReply, from: 1, termsAhead: 1}
	s.work(simulator.Repeat("node 2 sees a newer term in every tick", 2, newTerm), length)
	return s.fault(simulator.Crash, 2).fault(simulator.Restart, 2).scripted(3)
}

// missedSnapshot makes a leader offer its snapshot to a crashed follower for a long time. A late
// duplicate of the first write must still be recognized afterward.
func missedSnapshot(length int) scenario {
	s := newScript(event(1, simulator.Crash, 3)).write(2, 1).settle().write(1, enoughWrites).settle()
	s.fault(simulator.Crash, 2).wait(length).fault(simulator.Restart, 2, 3)
	return s.ask(1, lateCopy{raft.Forward, 2}).settle().recovers(3, 0)
}

// repeatedSnapshot delivers the same snapshot and the same old Append to a follower many times.
func repeatedSnapshot(length int) scenario {
	load := simulator.Repeat("node 3 receives the same snapshot and old Append in every tick", 3,
		delayed{kind: raft.InstallSnapshot}, delayed{raft.Append, raft.MaxEntries})
	return laggingFollower().work(load, length).scripted(3)
}

// stall is a request that makes the network lose all messages of a leader whose latest
// configuration is the given one. The zero value ends the stall.
type stall raft.Configuration

func (s stall) String() string {
	if s == (stall{}) {
		return "its messages get through again"
	}
	return fmt.Sprintf("its messages will be lost while its configuration is %v", raft.Configuration(s))
}

// isStalled reports whether the messages that n has just sent must be lost.
func (c *cluster) isStalled(n *node) bool {
	if c.stall == (stall{}) || n.Role != raft.Leader {
		return false
	}
	// n.Log does not include the entries of the current event yet.
	config, _ := c.lastConfiguration(n.Core.Log)
	return stall(config) == c.stall
}

// stalledChange holds a change in each of its phases, and repeats the operator's request at the end.
func stalledChange(length int) scenario {
	from, to := raft.NewSet(1, 2, 3), raft.NewSet(3, 4, 5)
	scripts := []*script{
		newScript().fault(simulator.Crash, 5).ask(1, change(to)).wait(3*longestTimeout).fault(simulator.Cut, 1),
		newScript().ask(1, stall{Voters: from, Next: to}).ask(1, change(to)),
		newScript().ask(1, stall{Voters: from, Next: to, Joint: true}).ask(1, change(to)),
		newScript().ask(1, stall{Voters: to}).ask(1, change(to)),
	}
	var plans []simulator.Plan
	for _, s := range scripts {
		s.wait(length).ask(1, change(to)).ask(1, changeTo(1, 2))
		s.ask(1, stall{}).fault(simulator.Heal).fault(simulator.Restart, 5).wait(simulator.Short)
		plans = append(plans, s.fixed(machines, nil).plans...)
	}
	return scenario{plans: plans, scripted: true, reliable: true}
}

// lonelyMembers runs all clocks while a learner is down, and then leaves the other learner and a
// voter without a leader.
func lonelyMembers(length int) scenario {
	s := newScript().fault(simulator.Crash, 5).ask(1, changeTo(3, 4, 5)).wait(length)
	return s.fault(simulator.Crash, 1, 2).wait(length).recovers(machines, 0)
}

// buriedChange appends many entries after an uncommitted configuration entry.
func buriedChange(length int) scenario {
	s := newScript().settle().fault(simulator.Cut, 1).ask(1, changeTo(3, 4, 5))
	return s.ask(1, burst{"", length}).wait(1).ask(1, changeTo(1, 2)).fixed(machines, nil)
}

// manyChanges alternates between two sets of voters, so that every request repeats an earlier one.
// It asks for a change in every fourth tick, and is rejected while one is in progress.
func manyChanges(length int) scenario {
	load := simulator.Workload{
		Text: "an operator keeps replacing node 3 with node 4, and node 4 with node 3",
		Round: func(round int, request func(int, any)) {
			if round%4 == 0 {
				request(1, changeTo(1, 2, 3+round/4%2))
			}
		},
	}
	s := newScript().work(load, 2*length).fault(simulator.Heal).wait(simulator.Short).fixed(machines, nil)
	s.reliable = true
	return s
}
