package grader

import (
	"math/rand/v2"
	"slices"

	"github.com/prakashpandey/vegadb/learn/19-transactions/txn"
	"github.com/prakashpandey/vegadb/learn/groups"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file defines the plans on which a solution is graded. A plan is a schedule of requests and
// faults for one simulator run. The plans come in three parts, which test the groups, the
// coordinators and recovery.

// calm is the length, in ticks, of the fault-free period in which all work must finish. It is long
// enough for drivers that send only on every third Tick.
const calm = 100 * groups.Period

// Grade returns the first run in which a solution breaks a rule, or nil. Each of the three parts has scripted runs,
// followed by the given number of random ones, and by endurance runs up to the length longest.
func Grade(s Solution, seeds, longest int) *simulator.Result {
	return simulator.Find(slices.Concat(parts(seeds, longest)...), s.Build)
}

// parts returns the plans of each part.
func parts(seeds, longest int) [][]simulator.Plan {
	group := groupPlans(seeds)
	coordinator := append(coordinatorPlans(seeds), coordinatorEchoes()...)
	recovery := append(recoveryPlans(seeds), recoveryEchoes()...)
	for _, length := range simulator.Lengths(longest) {
		group = append(group, groupEndurance(length)...)
		coordinator = append(coordinator, coordinatorEndurance(length)...)
		recovery = append(recovery, recoveryEndurance(length)...)
	}
	return [][]simulator.Plan{group, coordinator, recovery}
}

// script holds the operations of one transaction for the first part of grading. The judge fills in
// the versions and values during the run.
type script struct {
	reads, prepares, timeouts []simulator.Event
	commit, abort             []simulator.Event // Decide, followed by each Finish
}

// extendedList is a placeholder for a value that is not known in advance: the list that was read,
// followed by the transaction's ID.
const extendedList = "+"

// newScript returns the operations that correct drivers could send for r, grouped by phase.
func newScript(r Request) (s script) {
	for _, key := range r.Keys {
		s.reads = append(s.reads, groups.At(0, txn.GroupOf(key), txn.Op{Kind: txn.Read, Txn: r.ID, Key: key}))
	}
	participants := r.Participants()
	writes := r.Compute(nil)
	for _, group := range participants {
		op := txn.Op{
			Kind: txn.Prepare, Txn: r.ID, Participants: participants,
			Versions: map[string]int{}, Writes: map[string]string{},
		}
		for _, key := range r.Keys {
			if txn.GroupOf(key) != group {
				continue
			}
			op.Versions[key] = 0
			if value, written := writes[key]; written {
				if r.onLists {
					value = extendedList
				}
				op.Writes[key] = value
			}
		}
		s.prepares = append(s.prepares, groups.At(0, group, op))
		s.timeouts = append(s.timeouts, groups.At(0, group, txn.Op{Kind: txn.Timeout, Txn: r.ID}))
	}
	end := func(outcome txn.Outcome) []simulator.Event {
		decide := txn.Op{Kind: txn.Decide, Txn: r.ID, Outcome: outcome, Participants: participants}
		events := []simulator.Event{groups.At(0, participants[0], decide)}
		for _, group := range participants {
			events = append(events, groups.At(0, group, txn.Op{Kind: txn.Finish, Txn: r.ID, Outcome: outcome}))
		}
		return events
	}
	s.commit = end(txn.Committed)
	s.abort = end(txn.Aborted)
	return s
}

// groupPlans returns the plans of the first part, which send scripted operations directly to the
// groups.
func groupPlans(seeds int) (plans []simulator.Plan) {
	// The two strings list the keys that a transaction writes and the keys that it only reads.
	t1 := newScript(listRequest(1, "ab", ""))
	t2 := newScript(listRequest(2, "a", "d"))
	t3 := newScript(listRequest(3, "d", "a"))
	t4 := newScript(listRequest(4, "", "ad"))
	t5 := newScript(listRequest(5, "", "a"))
	// These three transactions differ only in their IDs.
	x1 := newScript(setRequest(1, "a", "x"))
	x2 := newScript(setRequest(2, "a", "x"))
	x3 := newScript(setRequest(3, "a", "x"))
	stories := [][]simulator.Event{
		// A commit with a timeout in the middle, and then a second write of the same key.
		slices.Concat(t1.reads, t1.prepares, t1.timeouts, t1.commit, t1.abort[:1], t2.reads, t2.prepares, t2.commit),
		// Write skew: each transaction writes the key that the other one only reads.
		slices.Concat(t2.reads, t3.reads, t2.prepares, t3.prepares, t2.commit, t3.prepares, t3.abort),
		slices.Concat(t2.reads, t3.reads, t2.prepares, t2.commit, t3.prepares, t3.abort),
		// A lost update.
		slices.Concat(t1.reads, t2.reads, t2.prepares, t2.commit, t1.prepares, t1.abort),
		// Recovery aborts before the slow coordinator can commit.
		slices.Concat(t2.reads, t2.prepares, t2.abort[:1], t2.commit[:1], t2.abort[1:], t3.reads, t3.prepares),
		// The abort overtakes Prepare, with and without a decision.
		slices.Concat(t1.reads, t1.abort, t1.prepares, t2.reads, t2.abort[1:], t2.prepares),
		// The loser of a conflict aborts while the winner holds its locks.
		slices.Concat(t2.reads, t4.reads, t3.reads, t2.prepares, t4.prepares, t3.prepares, t4.abort, t3.abort),
		// A transaction that only reads must leave the versions unchanged.
		slices.Concat(t4.reads, t2.reads, t4.prepares, t4.commit, t2.prepares, t2.commit),
		// Two readers may share a lock, but each must keep it until its own Finish.
		slices.Concat(t4.reads, t5.reads, t4.prepares, t5.prepares, t5.abort, t4.commit),
		// A Prepare that looks like an earlier one is not a retry, whether that one holds its locks,
		// has aborted or has committed.
		slices.Concat(x1.reads, x2.reads, x1.prepares, x2.prepares, x1.abort,
			x3.reads, x3.prepares, x2.abort, x3.commit),
		slices.Concat(x1.reads, x2.reads, x1.prepares, x1.commit, x2.prepares, x2.abort),
	}
	for _, story := range stories {
		plans = append(plans, groups.Script(0, story...))
	}
	for _, story := range stories {
		plans = append(plans, groups.Echoes(story)...)
	}
	// A write counts even if its value is an earlier one, the current one, or empty.
	var overwrites []simulator.Event
	for i, value := range []string{"x", "y", "x", "x", "", "x"} {
		s := newScript(setRequest(i+1, "a", value))
		overwrites = slices.Concat(overwrites, s.reads, s.prepares, s.commit)
	}
	plans = append(plans, groups.Script(0, overwrites...))
	for seed := range uint64(seeds) {
		plans = append(plans, randomScript(seed+1))
	}
	return plans
}

// randomScript returns a plan that interleaves the operations of three transactions at a time,
// mixed with duplicates of earlier operations.
func randomScript(seed uint64) simulator.Plan {
	random := rand.New(rand.NewPCG(seed, 0))
	var events []simulator.Event
	var running [3][]simulator.Event
	for id := 1; len(events) < 100; {
		next := &running[random.IntN(len(running))]
		switch {
		case len(*next) == 0:
			s := newScript(randomRequest(random, id))
			id++
			*next = slices.Concat(s.reads, s.prepares, s.timeouts[:random.IntN(2)])
			if random.IntN(4) > 0 {
				*next = append(*next, s.commit...)
			}
			// Every script ends with an abort, in case its commit is impossible. The judge skips
			// the operations that contradict the outcome.
			*next = append(*next, s.abort...)
		case len(events) > 0 && random.IntN(5) == 0:
			events = append(events, events[random.IntN(len(events))])
		default:
			events = append(events, (*next)[0])
			*next = (*next)[1:]
		}
	}
	return groups.Script(seed, events...)
}

// randomRequest returns a transaction that reads one to three keys and appends to a random subset
// of them.
func randomRequest(random *rand.Rand, id int) Request {
	chosen := ""
	for _, i := range random.Perm(len(keys))[:1+random.IntN(3)] {
		chosen += keys[i]
	}
	written := random.IntN(len(chosen) + 1)
	return listRequest(id, chosen[:written], chosen[written:])
}

// coordinatorPlans returns the plans of the second part. They run without recovery, so each
// coordinator must release its own locks.
func coordinatorPlans(seeds int) (plans []simulator.Plan) {
	pairs := [][2]Request{
		{listRequest(1, "a", ""), listRequest(2, "a", "")},
		{listRequest(1, "ab", ""), listRequest(2, "ab", "")},
		{listRequest(1, "", "cb"), listRequest(2, "", "cb")},
		{listRequest(1, "dc", "ba"), listRequest(2, "dc", "ba")},
		{setRequest(1, "a", "x"), setRequest(2, "a", "")},
		{setRequest(1, "a", "x"), setRequest(2, "a", "x")},
	}
	for _, pair := range pairs {
		// The second transaction reads values and versions that are not zero.
		plan := simulator.Plan{Nodes: Ana, Ticks: calm, Calm: calm, Fixed: true}
		for i, tick := range []int{1, calm} {
			r := pair[i]
			r.mustCommit = true
			plan.Events = append(plan.Events, groups.At(tick, Ana, r))
		}
		plans = append(plans, plan)
	}
	alone := simulator.Plan{Nodes: Ana, Ticks: 40, Calm: calm, Events: []simulator.Event{
		groups.At(1, Ana, listRequest(1, "ab", "c")),
	}}
	// If one Prepare is delayed, each transaction acquires one of the two locks.
	rivals := simulator.Plan{Nodes: Ben, Ticks: 40, Calm: calm, Events: []simulator.Event{
		groups.At(1, Ana, listRequest(1, "ab", "")),
		groups.At(1, Ben, listRequest(2, "b", "a")),
	}}
	plans = slices.Concat(plans,
		// Repeat the plan with one fault at each of its first 20 messages, using delays of up to 9
		// ticks.
		groups.Sweep(alone, 20, 9, groups.Lose, groups.Delay, groups.Duplicate),
		groups.Sweep(rivals, 24, 12, groups.Lose, groups.Delay, groups.Duplicate))

	// Ben changes both keys while Ana is isolated. A late duplicate of her first Read then returns
	// a newer value.
	for cut := 2 * groups.Period; cut <= 5*groups.Period; cut += groups.Period {
		plans = append(plans, simulator.Plan{Nodes: Ben, Ticks: 60, Calm: calm, Events: []simulator.Event{
			groups.At(1, 1, groups.Fault{Message: 1, Effect: groups.Duplicate, Ticks: 40 - groups.Period}),
			groups.At(1, Ana, listRequest(1, "ab", "")),
			{At: cut, Kind: simulator.Cut, Nodes: []int{Ana}},
			groups.At(cut, Ben, listRequest(2, "ab", "")),
			{At: 40, Kind: simulator.Heal},
		}})
	}

	// Reuse the random plans without the recovery node. Remove the client crashes too, because
	// nothing would release their locks.
	for _, plan := range randomPlans(seeds) {
		plan.Nodes = Ben
		plan.Events = slices.DeleteFunc(plan.Events, func(e simulator.Event) bool {
			crashesClient := e.Kind == simulator.Crash && e.Nodes[0] > groups.Count
			return crashesClient || slices.Contains(e.Nodes, Recovery)
		})
		plans = append(plans, plan)
	}
	return plans
}

// recoveryPlans returns the plans of the third part, in which coordinators can crash and recovery
// is running.
func recoveryPlans(seeds int) (plans []simulator.Plan) {
	// The coordinator, or a group, crashes after each message in turn.
	alone := simulator.Plan{Nodes: Recovery, Ticks: 40, Calm: calm, Events: []simulator.Event{
		groups.At(1, Ana, listRequest(1, "bc", "")),
	}}
	plans = groups.Sweep(alone, 14, 0, groups.Crash)

	// The coordinator crashes before or after its decision, and a second fault then hits the
	// recovery.
	for _, tick := range []int{8, 11} {
		orphan := simulator.Plan{Nodes: Recovery, Ticks: 70, Calm: calm, Events: []simulator.Event{
			groups.At(1, Ana, listRequest(1, "ab", "c")),
			{At: tick, Kind: simulator.Crash, Nodes: []int{Ana}},
		}}
		plans = append(plans, groups.Sweep(orphan, 28, 0, groups.Lose, groups.Crash)...)
	}

	// The coordinator is isolated in each phase in turn, and reconnects after recovery has
	// finished.
	for cut := groups.Period; cut <= 8*groups.Period; cut += groups.Period {
		plans = append(plans, simulator.Plan{Nodes: Recovery, Ticks: 50, Calm: calm, Events: []simulator.Event{
			groups.At(1, Recovery, Timeout(5*groups.Period)),
			groups.At(1, Ana, listRequest(1, "bc", "")),
			{At: cut, Kind: simulator.Cut, Nodes: []int{Ana}},
		}})
	}

	// Recovery starts immediately, and races against a coordinator that is still running.
	race := alone
	race.Events = append([]simulator.Event{groups.At(1, Recovery, Timeout(0))}, alone.Events...)
	plans = append(plans, groups.Sweep(race, 20, 15, groups.Lose, groups.Delay, groups.Duplicate)...)
	return append(plans, randomPlans(seeds)...)
}

func randomPlans(seeds int) (plans []simulator.Plan) {
	for seed := range uint64(seeds) {
		plan := groups.RandomPlan(seed+1, Recovery, 150, func(random *rand.Rand, number int) simulator.Event {
			if random.IntN(3) == 0 {
				return groups.At(0, Recovery, Timeout(random.IntN(20)))
			}
			return groups.At(0, Ana+random.IntN(2), randomRequest(random, number))
		})
		plan.Calm = calm
		plans = append(plans, plan)
	}
	return plans
}
