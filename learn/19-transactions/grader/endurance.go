package grader

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/learn/19-transactions/txn"
	"github.com/prakashpandey/vegadb/learn/groups"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file defines the plans with long outages and long histories. The functions that take a
// length return only the plans that are fast enough at that length.

// firstBulkID is added to the IDs of the transactions in a long history, which keeps them apart from
// those of the scripts and the probes.
const firstBulkID = 10_000

type outage = groups.Outage[txn.Op]

// losing returns an outage that loses the operations of one kind on their way to the given group,
// or to any group if that is 0.
func losing(kind txn.Kind, group int) outage {
	names := [...]string{txn.Read: "Read", txn.Prepare: "Prepare", txn.Decide: "Decide", txn.Finish: "Finish"}
	text := "every " + names[kind]
	if group != 0 {
		text += fmt.Sprint(" to group ", group)
	}
	loses := func(_, to int, op txn.Op) bool { return op.Kind == kind && (group == 0 || to == group) }
	return outage{Text: text, Loses: loses}
}

// groupEndurance returns scripts in which a group must keep its promises and remember its outcomes
// throughout a long history.
func groupEndurance(length int) []simulator.Plan {
	// Before the history, T1 commits a write, T2 commits a read, the Finish of T3 overtakes its
	// Prepare, T4 only has a decision, and T5 is left in doubt.
	t1 := newScript(listRequest(1, "a", ""))
	t2 := newScript(listRequest(2, "", "a"))
	t3 := newScript(listRequest(3, "a", ""))
	t4 := newScript(listRequest(4, "a", ""))
	t5 := newScript(listRequest(5, "a", ""))
	rival := newScript(listRequest(6, "a", ""))
	before := slices.Concat(
		t1.reads, t1.prepares, t1.commit, t2.reads, t2.prepares, t2.commit, t3.reads, t3.abort,
		t4.reads, t4.abort[:1])
	late := slices.Concat(t3.prepares, t2.prepares, t1.prepares, t1.abort[:1], t2.abort[:1], t1.commit)
	inDoubt := slices.Concat(before, t5.reads, rival.reads, t5.prepares)
	resolved := slices.Concat(t5.timeouts, rival.prepares, t5.commit)

	aborts := simulator.Workload{
		Text: "another transaction aborts in every tick",
		Round: func(round int, request func(int, any)) {
			id := firstBulkID + round
			request(1, txn.Op{Kind: txn.Decide, Txn: id, Outcome: txn.Aborted})
			request(1, txn.Op{Kind: txn.Finish, Txn: id, Outcome: txn.Aborted})
		},
	}
	pressure := simulator.Repeat("T5 times out, and T6 runs into its lock, in every tick", 1,
		t5.timeouts[0].Request, rival.reads[0].Request, rival.prepares[0].Request)
	plans := []simulator.Plan{
		groups.History(before, aborts, length, late),
		groups.History(inDoubt, pressure, length, resolved),
	}
	if length > simulator.Longer {
		return plans
	}
	commits := simulator.Workload{
		Text: "another transaction commits a write of d in every tick",
		Round: func(round int, request func(int, any)) {
			id, participants := firstBulkID+round, []int{1}
			request(1, txn.Op{Kind: txn.Read, Txn: id, Key: "d"})
			request(1, txn.Op{
				Kind: txn.Prepare, Txn: id, Participants: participants,
				Versions: map[string]int{"d": 0}, Writes: map[string]string{"d": strconv.Itoa(round % 2)},
			})
			request(1, txn.Op{Kind: txn.Decide, Txn: id, Outcome: txn.Committed, Participants: participants})
			request(1, txn.Op{Kind: txn.Finish, Txn: id, Outcome: txn.Committed})
		},
	}
	// In the first plan, T5 aborts, so that the late Prepares still have the current version. In the
	// second, the decision to commit T5 must outlast the history.
	decided := slices.Concat(inDoubt, t5.commit[:1])
	return append(plans,
		groups.History(inDoubt, commits, length, slices.Concat(t5.timeouts, rival.prepares, t5.abort, late)),
		groups.History(decided, aborts, length, slices.Concat(t5.abort[:1], resolved)))
}

// coordinatorPhases returns an outage for each phase of a transaction whose participants are groups
// 1 to 3. Only the given participant is silent, except that Decide has a single receiver.
func coordinatorPhases(silent int) []outage {
	return []outage{
		losing(txn.Read, silent), losing(txn.Prepare, silent), losing(txn.Decide, 0), losing(txn.Finish, silent),
	}
}

// threeGroups is a plan without recovery in which one transaction uses all groups.
func threeGroups() simulator.Plan {
	return simulator.Plan{Nodes: Ana, Ticks: 60, Events: []simulator.Event{
		groups.At(1, Ana, listRequest(1, "ac", "b")),
	}}
}

// conflict is a plan without recovery in which two transactions read the same versions, so that at
// least one of them gets a No.
func conflict() simulator.Plan {
	return simulator.Plan{Nodes: Ben, Ticks: 60, Events: []simulator.Event{
		groups.At(1, Ana, listRequest(1, "bc", "")), groups.At(1, Ben, listRequest(2, "ac", "")),
	}}
}

// coordinatorEndurance returns plans in which a coordinator waits a long time in each phase.
func coordinatorEndurance(length int) (plans []simulator.Plan) {
	for _, phase := range coordinatorPhases(3) {
		plans = append(plans, phase.During(threeGroups(), length))
	}
	if length > simulator.Longer {
		return plans
	}
	for _, kind := range []txn.Kind{txn.Read, txn.Prepare, txn.Finish} {
		plans = append(plans, losing(kind, 0).During(threeGroups(), length))
	}
	// Ben's Read gets Locked for as long as Ana cannot finish.
	locked := threeGroups()
	locked.Nodes = Ben
	locked.Events = append(locked.Events, groups.At(50, Ben, listRequest(2, "c", "")))
	return append(plans,
		losing(txn.Decide, 0).During(locked, length),
		losing(txn.Decide, 0).During(conflict(), length),
		losing(txn.Finish, 0).During(conflict(), length))
}

// orphan is a plan in which the coordinator crashes once an outage has stalled it, and recovery
// starts after that.
func orphan() simulator.Plan {
	return simulator.Plan{Nodes: Recovery, Ticks: 120, Events: []simulator.Event{
		groups.At(1, Recovery, Timeout(60)),
		groups.At(1, Ana, listRequest(1, "ac", "b")),
		{At: 60, Kind: simulator.Crash, Nodes: []int{Ana}},
	}}
}

// recoveryEndurance returns plans in which a recovery waits a long time in each phase.
func recoveryEndurance(length int) []simulator.Plan {
	plans := []simulator.Plan{
		losing(txn.Decide, 0).During(orphan(), length),
		losing(txn.Finish, 3).During(orphan(), length),
	}
	if length > simulator.Longer {
		return plans
	}
	// The coordinator never decides, so this recovery has to deliver an abort.
	undecided := outage{
		Text: "Ana's Decide, and every Finish to group 3",
		Loses: func(driver, group int, op txn.Op) bool {
			return (driver == Ana && op.Kind == txn.Decide) || (group == 3 && op.Kind == txn.Finish)
		},
	}
	return append(plans, losing(txn.Finish, 0).During(orphan(), length), undecided.During(orphan(), length))
}

// coordinatorEchoes returns plans in which all earlier messages arrive again during each phase of a
// coordinator, with and without a conflict.
func coordinatorEchoes() (plans []simulator.Plan) {
	for _, phase := range slices.Concat(coordinatorPhases(3), coordinatorPhases(1)) {
		plans = slices.Concat(plans, phase.WithEchoes(threeGroups()), phase.WithEchoes(conflict()))
	}
	return plans
}

// recoveryEchoes does the same for each phase of a recovery. It also stalls only the coordinator,
// whose duplicates then get different replies because recovery has aborted the transaction.
func recoveryEchoes() (plans []simulator.Plan) {
	overtaken := threeGroups()
	overtaken.Nodes = Recovery
	overtaken.Ticks = 90
	for _, phase := range coordinatorPhases(3)[1:] {
		onlyAna := outage{
			Text:  phase.Text + " from Ana",
			Loses: func(driver, group int, op txn.Op) bool { return driver == Ana && phase.Loses(driver, group, op) },
		}
		plans = slices.Concat(plans, phase.WithEchoes(orphan()), onlyAna.WithEchoes(overtaken))
	}
	return plans
}
