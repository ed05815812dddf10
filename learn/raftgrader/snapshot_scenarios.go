package raftgrader

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/prakashpandey/vegadb/learn/raft"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file defines the simulated runs that test a student's snapshot code. Each scenario steers a
// cluster into one difficult situation, and the grader's usual checks then judge how the nodes
// react. The fault simulator.Cut separates the listed nodes from the rest, and simulator.Heal
// reconnects them. The scripts also send these requests to a node:
//   - delayed{kind, age} delivers a message from the leader despite any partition. An Append
//     carries the leader's last age entries, and an InstallSnapshot carries the snapshot that is
//     age snapshots older than its latest one.
//   - oneTick{} advances the node's clock, which lets it compact its log. In a scripted run, only
//     leaders' clocks advance on their own.
//   - timeout{} makes the node start an election.
//   - lateCopy{kind, from} redelivers the last such message from the given node.
//   - emptyAppend delivers an Append without entries, and probe makes the leader send one.

// enoughWrites is the number of writes that forces every correct solution to take a snapshot,
// because a log may retain at most raft.MaxApplied applied entries.
const enoughWrites = raft.MaxApplied + 1

// script builds the events of a plan in chronological order. Its methods add events at the current
// tick, now, and return the script so that calls can be chained.
type script struct {
	now, written int
	events       []simulator.Event
}

// newScript returns a script that applies the given events and then elects node 1.
func newScript(first ...simulator.Event) *script {
	s := &script{now: 1, events: first}
	return s.elect(1)
}

func (s *script) wait(ticks int) *script {
	s.now += ticks
	return s
}

func (s *script) fault(kind simulator.Kind, nodes ...int) *script {
	s.events = append(s.events, event(s.now, kind, nodes...))
	return s
}

// ask sends a request to a node. See cluster.Request for the kinds of request.
func (s *script) ask(node int, content any) *script {
	s.events = append(s.events, request(s.now, node, content))
	return s
}

// elect makes a node time out, and waits long enough for it to win the election.
func (s *script) elect(node int) *script { return s.ask(node, timeout{}).wait(6) }

// settle waits long enough for even a slow leader to exchange a few rounds of messages with its
// followers.
func (s *script) settle() *script { return s.wait(5 * raft.HeartbeatTicks) }

// write sends count distinct client writes to a node.
func (s *script) write(node, count int) *script {
	for range count {
		s.written++
		s.ask(node, write(fmt.Sprint("w", s.written)))
	}
	return s
}

func (s *script) plan(nodes int) simulator.Plan {
	return simulator.Plan{Nodes: nodes, Ticks: s.now, Events: slices.Clone(s.events)}
}

// scripted returns a scenario for a cluster with the given number of nodes, in which only the
// script starts elections.
func (s *script) scripted(nodes int) scenario {
	return scenario{plans: []simulator.Plan{s.plan(nodes)}, scripted: true}
}

// snapshotScenarios returns the scenarios for step 16 (snapshots).
func snapshotScenarios() []scenario {
	return []scenario{
		retryAfterRestart(), laggingFollower().fault(simulator.Heal).settle().scripted(3), uncommittedTail(),
		matchingSuffix(), conflictingSuffix(), unprovenSuffix(), staleSnapshot(), deposedSender(),
		appendInsideSnapshot(), emptyProbe(), commitInsideSnapshot(), olderLastTerm(), steadyWrites(),
		randomSnapshots(laterRandomRuns),
	}
}

// laggingFollower returns a script in which the leader discards entries that node 3 has never
// received.
func laggingFollower() *script {
	return newScript().fault(simulator.Cut, 3).write(1, enoughWrites).settle()
}

func demonstrateSnapshot(parts raft.Parts, seed uint64) *simulator.Result {
	s := newScript().fault(simulator.Crash, 3).write(1, enoughWrites).settle()
	s.fault(simulator.Restart, 3).settle().write(1, 1).settle()
	plan := s.fault(simulator.Crash, 3).wait(2).fault(simulator.Restart, 3).settle().plan(3)
	return demonstrate(plan, parts, seed)
}

// demonstrate runs a plan with all clocks running and without a calm period.
func demonstrate(plan simulator.Plan, parts raft.Parts, seed uint64) *simulator.Result {
	plan.Seed = seed
	return simulator.Run(plan, scenario{finish: func(*cluster) {}}.build(parts))
}

// retryAfterRestart commits a late duplicate of a write on a node whose only record of the original
// is in its snapshot.
func retryAfterRestart() scenario {
	s := newScript(event(1, simulator.Crash, 3)).write(2, 1).settle().write(1, enoughWrites).settle()
	s.fault(simulator.Crash, 1).fault(simulator.Restart, 1).elect(1).ask(1, lateCopy{raft.Forward, 2}).settle()
	result := s.scripted(3)
	// Skip the direct check of the snapshot's sessions, so that the student sees the write being
	// executed twice.
	result.showHarm = true
	return result
}

// uncommittedTail makes a node compact its log in a new term, while the log ends with uncommitted
// entries.
func uncommittedTail() scenario {
	s := newScript(event(1, simulator.Crash, 3)).write(1, enoughWrites).settle()
	// Node 2 is isolated during the last write, and then receives just that uncommitted entry.
	s.fault(simulator.Cut, 2).write(1, 1).ask(2, delayed{raft.Append, 1})
	// Move node 2 to the next term, and give it one tick in which to compact.
	return s.ask(2, distraction{kind: raft.VoteReply, from: 1, termsAhead: 1}).ask(2, oneTick{}).scripted(3)
}

// matchingSuffix delivers a snapshot to a follower that has confirmed entries beyond the snapshot
// but has not committed any entries.
func matchingSuffix() scenario {
	s := laggingFollower().fault(simulator.Cut, 1).write(1, 1)
	return s.ask(3, delayed{raft.Append, raft.MaxEntries}).ask(3, delayed{kind: raft.InstallSnapshot}).scripted(3)
}

// conflictingSuffix delivers a snapshot to a deposed leader whose log is longer than the snapshot.
func conflictingSuffix() scenario {
	s := newScript().fault(simulator.Cut, 1).write(1, enoughWrites+3).elect(2).write(2, enoughWrites).settle()
	return s.ask(1, delayed{kind: raft.InstallSnapshot}).scripted(3)
}

// unprovenSuffix delivers a snapshot twice to a follower whose log contains the snapshot's last
// entry, followed by an entry that the new leader does not have. The follower must keep that extra
// entry, but must neither confirm nor commit it.
func unprovenSuffix() scenario {
	s := laggingFollower().fault(simulator.Cut, 1).write(1, 1).ask(3, delayed{raft.Append, raft.MaxEntries})
	s.fault(simulator.Crash, 1).fault(simulator.Cut, 3).elect(2).write(2, 1).settle()
	return s.ask(3, delayed{kind: raft.InstallSnapshot}).ask(3, delayed{kind: raft.InstallSnapshot}).scripted(5)
}

// steadyWrites applies one entry at a time, so that the limit on the log's length is checked at
// every index.
func steadyWrites() scenario {
	s := newScript(event(1, simulator.Crash, 3))
	for range 2 * enoughWrites {
		s.write(1, 1).wait(2 * raft.HeartbeatTicks)
	}
	return s.scripted(3)
}

// staleSnapshot delivers the leader's first snapshot to a follower that is already past it.
func staleSnapshot() scenario {
	// An age as large as MaxEntries goes all the way back to the oldest snapshot.
	first := delayed{raft.InstallSnapshot, raft.MaxEntries}
	s := laggingFollower().write(1, 1).settle().ask(2, first)
	return s.write(1, enoughWrites).settle().ask(2, oneTick{}).ask(2, first).scripted(3)
}

// deposedSender delivers a leader's messages to followers that have already moved to the next term.
func deposedSender() scenario {
	s := laggingFollower().fault(simulator.Cut, 1).ask(2, oneTick{}).ask(3, timeout{}).wait(3)
	return s.ask(3, delayed{kind: raft.InstallSnapshot}).ask(2, delayed{raft.Append, raft.MaxEntries}).scripted(3)
}

// appendInsideSnapshot delivers Appends that start at each of the indexes covered by a follower's
// snapshot.
func appendInsideSnapshot() scenario {
	s := laggingFollower().ask(2, oneTick{}).fault(simulator.Cut, 1).write(1, 1)
	for age := enoughWrites + 3; age >= 0; age-- {
		s.ask(2, delayed{raft.Append, age})
	}
	return s.scripted(3)
}

// emptyProbe makes the leader search for the end of a follower's log with an Append that has no
// entries.
func emptyProbe() scenario {
	return laggingFollower().ask(1, probe{to: 3}).scripted(3)
}

// commitInsideSnapshot sends a deposed leader the new commit index in an Append that starts inside
// the deposed leader's snapshot. The receiver must not commit the entry after its snapshot, because
// the message does not cover that entry, and the new leader has replaced it.
func commitInsideSnapshot() scenario {
	s := newScript().write(1, enoughWrites).settle().fault(simulator.Cut, 1).write(1, 1)
	return s.elect(2).write(2, 1).settle().ask(1, emptyAppend{from: 2}).scripted(3)
}

// olderLastTerm makes node 5 take a snapshot that ends in term 1, while its log ends in term 3. It then sends that
// snapshot to node 2, whose conflicting entry at the same index has a later term, as in figure 8 of the paper.
func olderLastTerm() scenario {
	s := newScript().fault(simulator.Cut, 1).write(1, enoughWrites).fault(simulator.Crash, 1)
	// Node 2 wins term 2, but is isolated before it can replicate any entries.
	s.ask(2, timeout{}).wait(3)
	s.fault(simulator.Cut, 2).write(2, enoughWrites+1).fault(simulator.Crash, 2).wait(3)
	s.fault(simulator.Cut, 5).fault(simulator.Restart, 1).elect(1).elect(1) // Node 1 loses term 2, and wins term 3.
	s.write(1, 1).settle().settle()
	s.ask(5, delayed{raft.Append, raft.MaxEntries}).ask(5, emptyAppend{from: 1, prevIndex: enoughWrites})
	s.ask(5, oneTick{}).fault(simulator.Crash, 1).fault(simulator.Cut, 2).fault(simulator.Restart, 2)
	s.ask(5, timeout{}).wait(3) // Node 5 wins term 4, but has no time to take another snapshot.
	return s.ask(2, delayed{kind: raft.InstallSnapshot}).scripted(5)
}

// randomPlans returns count random plans of increasing length. For each request, next returns the
// target node and the request's content. If the content is nil, an ordinary read or write is used
// instead.
func randomPlans(count int, nodes func(seed uint64) int, next func(*rand.Rand, int) (int, any)) (s scenario) {
	for seed := uint64(1); seed <= uint64(count); seed++ {
		size := nodes(seed)
		ticks := min(300, 60+5*int(seed))
		plan := simulator.RandomPlan(seed, size, ticks, func(r *rand.Rand, number int) simulator.Event {
			if node, content := next(r, size); content != nil {
				return request(0, node, content)
			}
			node := simulator.Leader
			if r.IntN(3) == 0 {
				node = 1 + r.IntN(size)
			}
			if r.IntN(8) == 0 {
				return request(0, node, read{})
			}
			return request(0, node, write(fmt.Sprint("w", number)))
		})
		plan.Calm = calmTicks
		s.plans = append(s.plans, plan)
	}
	return s
}

// randomSnapshots returns random plans in which some requests deliver an old snapshot or Append.
// One plan in four uses five nodes, and the rest use three.
func randomSnapshots(runs int) scenario {
	// seed%4/3 is 1 for every fourth seed, and 0 otherwise.
	nodes := func(seed uint64) int { return 3 + 2*int(seed%4/3) }
	return randomPlans(runs, nodes, func(r *rand.Rand, size int) (node int, content any) {
		switch r.IntN(8) {
		case 0:
			content = delayed{raft.InstallSnapshot, r.IntN(2)}
		case 1:
			content = delayed{raft.Append, r.IntN(12)}
		}
		return 1 + r.IntN(size), content
	})
}
