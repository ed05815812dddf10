package grader

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/learn/19-transactions/txn"
	"github.com/prakashpandey/vegadb/learn/groups"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

type (
	// Group is the state machine that a solution provides.
	Group = groups.Group[txn.Op, txn.Reply]
	// Replica gives the judge access to a group's state.
	Replica = groups.Replica[txn.Op, txn.Reply]
	// Driver is the interface shared by coordinators and recoveries.
	Driver = groups.Driver[txn.Op, txn.Reply]
)

// Coordinator is the coordinator that a solution provides.
type Coordinator interface {
	Driver
	Outcome() txn.Outcome
}

// Solution holds the constructors of the code under test.
type Solution struct {
	NewGroup       func() Group
	NewCoordinator func(txn.Transaction) Coordinator
	NewRecovery    func(id int, participants []int) Driver
}

// Student returns the solution in package txn.
func Student() Solution {
	return Solution{
		NewGroup:       func() Group { return txn.NewGroup() },
		NewCoordinator: func(t txn.Transaction) Coordinator { return txn.NewCoordinator(t) },
		NewRecovery:    func(id int, participants []int) Driver { return txn.NewRecovery(id, participants) },
	}
}

// The IDs of the nodes that are not groups. Ana and Ben are clients that coordinate their own
// transactions. Recovery runs only in plans that have enough nodes to include it.
const (
	Ana = groups.Count + 1 + iota
	Ben
	Recovery
)

var keys = []string{"a", "b", "c", "d"}

// item is the expected state of a key, derived from the groups' logs.
type item struct {
	value   string
	writes  int // how many times the key has been written
	version int // the version that the group has reported most recently
	// versions maps each version that the group has returned to the number of writes that the key
	// had at that time.
	versions map[int]int
}

// isCurrent reports whether the group has reported version since the key was last written.
func (it *item) isCurrent(version int) bool {
	writes, known := it.versions[version]
	return known && writes == it.writes
}

// record is the expected state of a transaction, derived from the groups' logs.
type record struct {
	id       int
	decision txn.Outcome
	votedYes [groups.Count + 1]bool
	votedNo  [groups.Count + 1]bool
	finished [groups.Count + 1]txn.Outcome

	// These fields are used only in the first part of grading.
	reads     map[string]txn.Reply
	abandoned bool // whether any group has received Finish with Aborted
}

// preparedTxn is a transaction that is prepared at a group, and therefore holds locks there.
type preparedTxn struct {
	prepare txn.Op
	since   int // the tick in which it was prepared
}

// Judge checks one simulated run of a solution. It maintains a model of the values, locks and
// decisions, and compares the solution's behavior with that model.
type Judge struct {
	// Events describes the decisions, writes and outcomes. It is filled in only if the run is being
	// traced.
	Events []string

	world    *simulator.World
	cluster  *groups.Cluster[txn.Op, txn.Reply]
	solution Solution
	fail     func(rule, format string, args ...any)

	items    map[string]*item
	records  map[int]*record
	prepared [groups.Count + 1][]preparedTxn

	timeout  Timeout
	clients  map[int]*client
	attempts []*watchedCoordinator // including coordinators that have crashed
}

// Build is a [simulator.Build] that runs the solution under a new judge.
func (s Solution) Build(w *simulator.World) simulator.System { return s.NewJudge(w).System() }

// NewJudge returns the judge for one run of the solution.
func (s Solution) NewJudge(w *simulator.World) *Judge {
	j := &Judge{
		world: w, solution: s, fail: w.Fail, timeout: 10 * groups.Period,
		items: map[string]*item{}, records: map[int]*record{}, clients: map[int]*client{},
	}
	for _, key := range keys {
		j.items[key] = &item{versions: map[int]int{}}
	}
	j.cluster = groups.NewCluster(w, j)
	return j
}

// System returns the simulated cluster that the judge watches.
func (j *Judge) System() simulator.System { return j.cluster }

// Name returns the name of a node.
func (j *Judge) Name(node int) string {
	if node <= groups.Count {
		return fmt.Sprint("group ", node)
	}
	return [...]string{Ana: "Ana", Ben: "Ben", Recovery: "recovery"}[node]
}

// NewGroup returns a group in its initial state.
func (j *Judge) NewGroup(int) Group { return j.solution.NewGroup() }

// NewDriver returns a node that runs coordinators or recoveries.
func (j *Judge) NewDriver(node int) Driver {
	if node == Recovery {
		return &watchdog{judge: j, recoveries: map[int]*watched{}}
	}
	j.clients[node] = &client{judge: j, node: node}
	return j.clients[node]
}

// Request handles an event of a plan.
func (j *Judge) Request(node int, request any) {
	switch r := request.(type) {
	case txn.Op:
		j.applyScripted(node, r)
	case Request:
		j.clients[node].begin(r)
	case Timeout:
		j.timeout = r
	}
}

// State describes the values and locks that a group is expected to have, for the diagram.
func (j *Judge) State(node int) simulator.State {
	if node > groups.Count {
		return simulator.State{}
	}
	var values, locks []string
	for _, key := range keys {
		if txn.GroupOf(key) == node {
			values = append(values, fmt.Sprintf("%s=[%s]", key, j.items[key].value))
		}
	}
	for _, h := range j.prepared[node] {
		locked := slices.Sorted(maps.Keys(h.prepare.Versions))
		locks = append(locks, fmt.Sprintf("T%d locks %s", h.prepare.Txn, strings.Join(locked, " ")))
	}
	return simulator.State{Text: strings.Join(values, " "), Detail: strings.Join(locks, ", ")}
}

// Idle reports whether no transaction holds a lock and all running coordinators are done.
func (j *Judge) Idle() bool {
	hasLocks := slices.ContainsFunc(j.prepared[:], func(holds []preparedTxn) bool { return len(holds) > 0 })
	isBusy := func(c *watchedCoordinator) bool { return j.isRunning(c) && !c.isDone() }
	return !hasLocks && !slices.ContainsFunc(j.attempts, isBusy)
}

// isRunning reports whether c's node has not crashed since c started. A restarted node has a new
// client.
func (j *Judge) isRunning(c *watchedCoordinator) bool { return c.client == j.clients[c.client.node] }

// Finish checks that all transactions completed during the fault-free period at the end of the run,
// and then checks the history.
func (j *Judge) Finish() {
	for _, c := range j.attempts {
		rule := RuleRecover
		if j.isRunning(c) {
			rule = RuleEnds
		}
		for group := 1; group <= groups.Count; group++ {
			if j.isPrepared(group, c.id) {
				j.fail(rule, "T%d still holds its locks at group %d. Its stored decision is: %v.",
					c.id, group, j.record(c.id).decision)
			}
		}
	}
	for _, c := range j.attempts {
		if j.isRunning(c) && c.reported == txn.Undecided {
			j.fail(RuleEnds, "The coordinator of T%d has not reported an outcome. It must retry each operation "+
				"until it gets a reply, and must abort after a No.", c.id)
		}
	}
	j.checkHistory()
}

// record returns the record of a transaction, and creates it if necessary.
func (j *Judge) record(id int) *record {
	if j.records[id] == nil {
		j.records[id] = &record{id: id, reads: map[string]txn.Reply{}}
	}
	return j.records[id]
}

// preparedIndex returns the index of a transaction in j.prepared[group], or -1 if it is not
// prepared there.
func (j *Judge) preparedIndex(group, id int) int {
	return slices.IndexFunc(j.prepared[group], func(h preparedTxn) bool { return h.prepare.Txn == id })
}

func (j *Judge) isPrepared(group, id int) bool { return j.preparedIndex(group, id) >= 0 }

// holder returns the ID of a transaction that has locked key, and whether that transaction writes
// the key. The ID is 0 if the key is not locked.
func (j *Judge) holder(key string) (id int, writes bool) {
	for _, h := range j.prepared[txn.GroupOf(key)] {
		if _, ok := h.prepare.Versions[key]; ok {
			_, writes = h.prepare.Writes[key]
			return h.prepare.Txn, writes
		}
	}
	return 0, false
}

// log adds an event to Events.
func (j *Judge) log(format string, args ...any) {
	if j.world.Tracing() {
		j.Events = append(j.Events, fmt.Sprintf("tick %2d  ", j.world.Now())+fmt.Sprintf(format, args...))
	}
}
