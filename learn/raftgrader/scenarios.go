package raftgrader

import (
	"fmt"
	"math/rand/v2"

	"github.com/prakashpandey/vegadb/learn/raft"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file defines the simulated runs on which a student's Raft is graded. raft.Parts holds the
// pieces that the student has written so far: elections (step 11 of the course), replication (12),
// storage and reads (13), snapshots (16) and membership changes (17).
//
// A plan describes one run. Its Events happen during the first Ticks ticks, and are followed by up
// to Calm ticks without faults. The simulator shrinks a failing plan to fewer events, unless the
// plan is Fixed.
//
// Events are written as event(tick, fault, nodes...) and request(tick, node, content). For example,
// request(1, 3, timeout{}) makes node 3 start an election in tick 1. A proposal is a command for
// the leader's log, lateCopy{kind, from} redelivers the last such message from a node, and
// emptyAppend delivers an Append without entries. simulator.Leader stands for whichever node leads
// at the time.

const (
	// randomRuns is the number of random plans used for each of steps 11 to 13.
	randomRuns = 150
	// laterRandomRuns is the number of random plans used for steps 16 and 17. It is lower because
	// their scripted scenarios cover more cases.
	laterRandomRuns = 40
)

// scenario is a group of plans, together with options that control how the cluster runs and checks
// them.
type scenario struct {
	plans []simulator.Plan
	// scripted stops the clocks of all nodes except leaders, so that the plan decides which node
	// starts an election.
	scripted bool
	// showHarm tolerates certain mistakes until they cause harm, which results in a more
	// instructive diagram.
	showHarm bool
	// reliable indicates that there are no faults, so a learner that has caught up also stays up to
	// date.
	reliable bool

	finish func(*cluster) // if not nil, replaces the usual checks at the end of a run
}

func (s scenario) build(parts raft.Parts) simulator.Build {
	return func(w *simulator.World) simulator.System { return newCluster(w, parts, s) }
}

// Grade tests the given parts, which must include the parts from all earlier steps. It tries the
// simplest scenarios first, and returns the first failure after shrinking it, or nil if all runs
// pass. It ends with endurance runs up to the length longest.
func Grade(parts raft.Parts, longest int) *simulator.Result {
	perfectNetwork := scenario{plans: []simulator.Plan{{Nodes: 3, Calm: calmTicks}}}
	scenarios := []scenario{loneNode(), perfectNetwork}
	random := randomFaults(parts)
	switch {
	case parts.Membership != nil:
		scenarios = membershipScenarios()
	case parts.Snapshots != nil:
		scenarios = snapshotScenarios()
	case parts.Reads != nil:
		scenarios = append(scenarios, lostConfirmation(), oldConfirmation(), bareMajority(read{}), random)
	case parts.Replication != nil:
		scenarios = append(scenarios, figure8(), secondLeadership(), staleSuffix(), longAbsence(),
			bareMajority(proposal("a")), random)
	default:
		scenarios = append(scenarios, random, distractions())
	}
	if failure := firstFailure(scenarios, parts); failure != nil {
		return failure
	}
	return Endure(parts, longest)
}

// Endure performs only the endurance runs of Grade.
func Endure(parts raft.Parts, longest int) *simulator.Result {
	for _, length := range simulator.Lengths(longest) {
		failure := firstFailure(enduranceScenarios(parts, length), parts)
		if failure == nil && parts.Sessions != nil && parts.Membership == nil {
			failure = simulator.Find([]simulator.Plan{sessionPlan(length)}, newStateMachine(parts))
		}
		if failure != nil {
			return failure
		}
	}
	return nil
}

func firstFailure(scenarios []scenario, parts raft.Parts) *simulator.Result {
	for _, s := range scenarios {
		if failure := simulator.Find(s.plans, s.build(parts)); failure != nil {
			return failure
		}
	}
	return nil
}

// Search tests the parts for step 16 or 17 with the given number of random runs, which allows a
// more thorough search than Grade performs.
func Search(parts raft.Parts, runs int) *simulator.Result {
	s := randomSnapshots(runs)
	if parts.Membership != nil {
		s = randomChanges(runs)
	}
	return simulator.Find(s.plans, s.build(parts))
}

// Demonstrate returns a short run that shows the most advanced of the given parts in action. In
// steps 11 and 12, the first leader is isolated and later reconnects.
func Demonstrate(parts raft.Parts, seed uint64) *simulator.Result {
	switch {
	case parts.Membership != nil:
		return demonstrateChange(parts, seed)
	case parts.Snapshots != nil:
		return demonstrateSnapshot(parts, seed)
	}
	plan := simulator.Plan{Seed: seed, Nodes: 3, Ticks: 85, Calm: calmTicks}
	plan.Events = []simulator.Event{event(40, simulator.Cut, simulator.Leader)}
	if parts.Replication != nil {
		plan.Events = []simulator.Event{
			request(30, simulator.Leader, proposal("a")),
			event(40, simulator.Cut, simulator.Leader),
			request(41, simulator.Leader, proposal("b")),
			request(75, simulator.Leader, proposal("c")),
		}
	}
	return simulator.Run(plan, scenario{}.build(parts))
}

// event returns a fault that affects the given nodes at tick at. simulator.Cut separates them from
// the other nodes.
func event(at int, kind simulator.Kind, nodes ...int) simulator.Event {
	return simulator.Event{At: at, Kind: kind, Nodes: nodes}
}

// request returns an event that sends a request to a node at tick at.
func request(at, node int, content any) simulator.Event {
	return simulator.Event{At: at, Kind: simulator.Request, Nodes: []int{node}, Request: content}
}

// randomFaults returns the random plans for steps 11 to 13. They include only requests that the
// given parts can handle.
func randomFaults(parts raft.Parts) (s scenario) {
	for seed := uint64(1); seed <= randomRuns; seed++ {
		// Start with small clusters and short runs, because their diagrams are easier to read.
		nodes := 3
		if seed > randomRuns/2 {
			nodes = 4 + int(seed%2)
		}
		ticks := min(300, 40+5*int((seed-1)%(randomRuns/2)))
		next := func(random *rand.Rand, number int) simulator.Event {
			node := simulator.Leader
			if random.IntN(2) == 0 {
				node = 1 + random.IntN(nodes)
			}
			data := fmt.Sprint("w", number)
			switch {
			case parts.Reads == nil && seed%2 == 0:
				// Identical commands are still different entries.
				return request(0, node, proposal("w"))
			case parts.Reads == nil:
				return request(0, node, proposal(data))
			case random.IntN(2) == 0:
				return request(0, node, read{})
			}
			return request(0, node, write(data))
		}
		if parts.Replication == nil {
			next = nil
		}
		plan := simulator.RandomPlan(seed, nodes, ticks, next)
		plan.Calm = calmTicks
		s.plans = append(s.plans, plan)
	}
	return s
}

// loneNode makes a single node time out repeatedly, without any messages that could affect its
// timer.
func loneNode() scenario {
	events := []simulator.Event{event(1, simulator.Crash, 2, 3)}
	const ticks = (maxRepeats + 1) * longestTimeout
	plan := simulator.Plan{Nodes: 3, Ticks: ticks, Events: events, Fixed: true}
	// Skip the final checks, because a single node cannot elect a leader.
	return scenario{plans: []simulator.Plan{plan}, finish: func(*cluster) {}}
}

// distractions repeatedly sends a node one kind of message that must not reset its election timer.
// If the node resets the timer anyway, it never times out.
func distractions() (s scenario) {
	for _, d := range []distraction{
		{kind: raft.VoteRequest}, // from a candidate with an empty log
		{kind: raft.VoteRequest, termsAhead: 1},
		{kind: raft.VoteRequest, termsAhead: -1},
		{kind: raft.VoteReply},
		{kind: raft.AppendReply, termsAhead: 1},
		{kind: raft.Heartbeat, termsAhead: -1},
	} {
		d.from = 2
		plan := simulator.Plan{Nodes: 3, Ticks: 3 * longestTimeout, Calm: calmTicks, Fixed: true}
		plan.Events = []simulator.Event{event(1, simulator.Crash, 2, 3)}
		for at := 2; at < plan.Ticks; at += raft.ElectionTicks / 2 {
			plan.Events = append(plan.Events, request(at, 1, d))
		}
		s.plans = append(s.plans, plan)
	}
	return s
}

// bareMajority sends a request to the leader while the maximum tolerable number of nodes is down.
func bareMajority(content any) scenario {
	events := []simulator.Event{event(1, simulator.Crash, 2, 5), request(1, 1, timeout{}), request(10, 1, content)}
	plan := simulator.Plan{Nodes: 5, Ticks: 10 + raft.RequestTicks, Events: events, Fixed: true}
	finish := func(c *cluster) {
		const advice = "Three of the five nodes are running, which is a majority. Does the leader count itself?"
		if n := c.nodes[1]; c.unservedReads > 0 {
			c.Fail(RuleServeRead, "Node 1 never served the read. %s", advice)
		} else if n.Commit < n.LastIndex() {
			c.Fail(RuleCommit, "Node 1 never committed index %d. %s", n.LastIndex(), advice)
		}
	}
	return scenario{plans: []simulator.Plan{plan}, scripted: true, finish: finish}
}

// figure8 reproduces figure 8 of the Raft paper with three nodes. It shows that an entry from an
// older term can be overwritten even after it has reached a majority. Random faults rarely produce
// this sequence.
func figure8() scenario {
	events := []simulator.Event{
		// Node 1 wins term 1 and appends an entry that it cannot replicate.
		request(1, 1, timeout{}),
		event(8, simulator.Cut, 1),
		request(9, 1, proposal("a")),
		event(10, simulator.Crash, 1),
		request(11, 3, timeout{}), // The same happens to node 3 in term 2.
		event(14, simulator.Cut, 3),
		request(14, 3, proposal("b")),
		event(15, simulator.Crash, 3),
		event(16, simulator.Restart, 1),
		request(17, 1, timeout{}), // Node 1 loses term 2, wins term 3, and copies "a" to node 2.
		request(21, 1, timeout{}),
		event(45, simulator.Crash, 1),
		event(46, simulator.Heal),
		event(46, simulator.Restart, 3),
		request(47, 3, timeout{}), // Node 3 loses term 3. It wins term 4, because "b" has a later term than "a".
		request(51, 3, timeout{}),
	}
	plan := simulator.Plan{Nodes: 3, Ticks: 70, Events: events, Fixed: true}
	return scenario{plans: []simulator.Plan{plan}, scripted: true, showHarm: true}
}

// secondLeadership reelects a former leader after its log has been overwritten. The confirmations
// that it received during its first term no longer apply, so it must not count them.
func secondLeadership() scenario {
	events := []simulator.Event{
		request(1, 1, timeout{}),
		event(8, simulator.Cut, 1, 2), // Only node 2 confirms these entries.
		request(9, 1, proposal("a")),
		request(9, 1, proposal("b")),
		request(9, 1, proposal("c")),
		event(22, simulator.Crash, 2),
		request(22, 3, timeout{}), // Node 3 wins term 2, and overwrites them on node 1.
		request(26, 3, proposal("d")),
		event(28, simulator.Heal),
		event(50, simulator.Crash, 3),
		request(52, 1, timeout{}), // Node 1 wins term 3.
		event(55, simulator.Crash, 5),
		request(56, 1, lateCopy{raft.AppendReply, 2}),
		request(57, 1, proposal("e")), // Only node 4 confirms this entry.
	}
	return scenario{plans: []simulator.Plan{{Nodes: 5, Ticks: 75, Events: events}}, scripted: true}
}

// staleSuffix sends a follower the leader's commit index before the follower's conflicting entries
// have been replaced.
func staleSuffix() scenario {
	events := []simulator.Event{
		request(1, 1, timeout{}),
		event(8, simulator.Cut, 1),
		request(9, 1, proposal("a")),
		request(10, 2, timeout{}), // Node 2 wins term 2, and commits "b" at the index of "a".
		request(15, 2, proposal("b")),
		event(30, simulator.Heal),
		request(30, 1, emptyAppend{from: 2}),
	}
	return scenario{plans: []simulator.Plan{{Nodes: 3, Ticks: 31, Events: events, Fixed: true}}, scripted: true}
}

// longAbsence makes a follower miss more entries than fit in one message, and then replaces the
// leader.
func longAbsence() scenario {
	events := []simulator.Event{event(1, simulator.Crash, 3)}
	for i := range 2 * raft.MaxEntries {
		events = append(events, request(60+i, simulator.Leader, proposal(fmt.Sprint("w", i+1))))
	}
	events = append(events, event(140, simulator.Crash, simulator.Leader))
	return scenario{plans: []simulator.Plan{{Nodes: 3, Ticks: 140, Calm: calmTicks, Events: events}}}
}

// lostConfirmation drops the first messages that a leader sends to confirm a read.
func lostConfirmation() scenario {
	events := []simulator.Event{
		request(1, 1, timeout{}),
		event(10, simulator.Cut, 1),
		request(10, 1, read{}),
		event(12, simulator.Heal),
	}
	plan := simulator.Plan{Nodes: 3, Ticks: 10 + raft.RequestTicks, Events: events, Fixed: true}
	return scenario{plans: []simulator.Plan{plan}, scripted: true}
}

// oldConfirmation reelects a leader after a crash, which resets its round counter. Delayed messages
// for a read in its first term then look as if they belonged to a new read.
func oldConfirmation() scenario {
	events := []simulator.Event{
		request(1, 1, timeout{}),
		request(10, 1, read{}),
		event(30, simulator.Crash, 1),
		event(31, simulator.Restart, 1),
		request(32, 1, timeout{}),
		request(36, 1, write("a")),
		// Node 2 receives the Confirm from term 1 again, and must not confirm it in term 2.
		request(50, 2, lateCopy{raft.Confirm, 1}),
		event(55, simulator.Cut, 1),
		request(56, 1, read{}),
		// The isolated leader receives the reply from term 1 again, and must not count it for the
		// new read.
		request(57, 1, lateCopy{raft.ConfirmReply, 2}),
		event(58, simulator.Heal),
	}
	plan := simulator.Plan{Nodes: 3, Ticks: 56 + raft.RequestTicks, Events: events, Fixed: true}
	return scenario{plans: []simulator.Plan{plan}, scripted: true}
}
