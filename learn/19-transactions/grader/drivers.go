package grader

import (
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/learn/19-transactions/txn"
	"github.com/prakashpandey/vegadb/learn/groups"
)

// This file checks the student's drivers, the processes that run two-phase commit. A coordinator
// reads a transaction's keys, collects votes with Prepare, stores the outcome at the first
// participant with Decide, and announces it with Finish. A recovery performs the last two steps for
// a transaction whose coordinator may have crashed. The wrappers here intercept every message to
// and from a driver.

// watched wraps a coordinator or a recovery, and checks that it acts only on replies that it has
// received.
type watched struct {
	Driver
	judge        *Judge
	role         string
	id           int
	participants []int

	yes       map[int]bool // the groups that have replied Yes to the driver
	confirmed map[int]bool // the groups that have replied to the driver's Finish
	decision  txn.Outcome  // from a reply to Decide
	mayCommit bool         // whether a proposal of Committed may exist, as far as the driver can tell
	gaveUp    bool         // whether the driver has treated the transaction as aborted
}

// actOn records that the driver has acted on the given outcome, and reports whether the driver can
// be sure of it. Normally the driver needs a reply to Decide. However, only a coordinator can
// propose Committed, so a coordinator that has not done so, and never will, knows that its
// transaction aborts without sending Decide.
func (w *watched) actOn(outcome txn.Outcome) bool {
	w.gaveUp = w.gaveUp || outcome == txn.Aborted
	return outcome == w.decision || (outcome == txn.Aborted && !w.mayCommit)
}

// whyUnsure explains why the driver cannot be sure of the outcome that it has acted on.
func (w *watched) whyUnsure() string {
	switch stored := w.judge.record(w.id).decision; {
	case w.decision != txn.Undecided:
		return "the reply to its Decide said " + w.decision.String()
	case stored != txn.Undecided:
		return "it has not received a reply to Decide. The stored decision is " + stored.String()
	}
	return "no decision has been stored yet"
}

// checkSend fails the run unless the replies that the driver has received justify sending op to
// group.
func (w *watched) checkSend(group int, op txn.Op) {
	fail := func(rule, reason string, args ...any) {
		w.judge.fail(rule, "The %s of T%d sent \"%v\" to group %d, but "+reason+".",
			append([]any{w.role, w.id, op, group}, args...)...)
	}
	hasOutcome := op.Outcome == txn.Committed || op.Outcome == txn.Aborted
	switch {
	case op.Txn != w.id:
		fail(RulePrepare, "every operation must carry the transaction's ID in Txn")
	case op.Kind == txn.Decide && !hasOutcome:
		fail(RuleVotes, "a proposal must be Committed or Aborted")
	case op.Kind == txn.Decide && group != w.participants[0]:
		fail(RuleVotes, "the decision is stored by group %d", w.participants[0])
	case op.Kind == txn.Decide && op.Outcome == txn.Committed:
		w.mayCommit = true
		for _, participant := range w.participants {
			if !w.yes[participant] && w.decision != txn.Committed {
				fail(RuleVotes, "it has not received a Yes from group %d", participant)
			}
		}
		if w.gaveUp && w.decision != txn.Aborted {
			fail(RuleObey, "it has already treated the transaction as aborted")
		}
	case op.Kind == txn.Decide:
	case op.Kind == txn.Finish:
		if !hasOutcome || !w.actOn(op.Outcome) {
			fail(RuleObey, "%s", w.whyUnsure())
		}
		// A driver must stop sending once every participant has confirmed the outcome.
		if !slices.ContainsFunc(w.participants, func(group int) bool { return !w.confirmed[group] }) {
			fail(RuleEnds, "all participants have already replied to Finish, so it has nothing left to send")
		}
	default:
		fail(RulePrepare, "it has no reason to send such an operation")
	}
}

func (w *watched) Receive(group int, op txn.Op, reply txn.Reply) {
	if reply.Status == txn.Yes {
		w.yes[group] = true
	}
	if op.Kind == txn.Decide {
		w.decision = reply.Outcome
	}
	if op.Kind == txn.Finish {
		w.confirmed[group] = true
	}
	w.Driver.Receive(group, op, reply)
}

// Timeout is a plan request that sets how many ticks a transaction may hold its locks before
// recovery starts.
type Timeout int

// Routine returns true so that diagrams omit the request.
func (Timeout) Routine() bool { return true }

// watchdog simulates the participants' timers. It sends a Timeout operation when a transaction has
// held its locks for too long, and runs a recovery for each transaction that turns out to be in
// doubt.
type watchdog struct {
	judge      *Judge
	recoveries map[int]*watched // by transaction
}

func (d *watchdog) Tick(send func(int, txn.Op)) {
	j := d.judge
	for group := 1; group <= groups.Count; group++ {
		for _, h := range j.prepared[group] {
			id := h.prepare.Txn
			if d.recoveries[id] == nil && j.world.Now()-h.since >= int(j.timeout) {
				send(group, txn.Op{Kind: txn.Timeout, Txn: id})
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(d.recoveries)) {
		r := d.recoveries[id]
		r.Tick(func(group int, op txn.Op) {
			send(group, op)
			r.checkSend(group, op)
		})
	}
}

func (d *watchdog) Receive(group int, op txn.Op, reply txn.Reply) {
	j := d.judge
	switch {
	case op.Kind != txn.Timeout:
		d.recoveries[op.Txn].Receive(group, op, reply)
	case reply.Status == txn.InDoubt && d.recoveries[op.Txn] == nil:
		j.world.Note("starts the recovery of T%d", op.Txn)
		j.log("T%d is in doubt at group %d, so its recovery starts", op.Txn, group)
		d.recoveries[op.Txn] = &watched{
			Driver: j.solution.NewRecovery(op.Txn, slices.Clone(reply.Participants)),
			judge:  j, role: "recovery", id: op.Txn, participants: reply.Participants,
			// mayCommit is set because a recovery cannot know whether the coordinator has proposed
			// Committed.
			yes: map[int]bool{}, confirmed: map[int]bool{}, mayCommit: true,
		}
	}
}

// Request asks a client to run a transaction.
type Request struct {
	txn.Transaction
	Text string // describes the transaction

	onLists    bool // whether it appends to lists, as package listappend requires
	mustCommit bool
}

func (r Request) String() string { return r.Text }

// client runs the coordinators that a node has started since it last crashed.
type client struct {
	judge        *Judge
	node         int
	coordinators []*watchedCoordinator
}

// begin creates a coordinator for the requested transaction.
func (c *client) begin(r Request) {
	j := c.judge
	if r.mustCommit {
		// Check first for locks left by an earlier transaction, so that this one is not blamed for
		// them.
		j.Finish()
	}
	w := &watchedCoordinator{client: c, request: r, began: j.world.Now(), replies: map[string]map[int]string{}}
	t := txn.Transaction{ID: r.ID, Keys: slices.Clone(r.Keys), Compute: w.compute}
	w.watched = watched{
		judge: j, role: "coordinator", id: r.ID, participants: r.Participants(),
		yes: map[int]bool{}, confirmed: map[int]bool{},
	}
	w.coordinator = j.solution.NewCoordinator(t)
	w.Driver = w.coordinator
	c.coordinators = append(c.coordinators, w)
	j.attempts = append(j.attempts, w)
	j.log("%s begins %v", j.Name(c.node), r)
	w.checkOutcome()
}

func (c *client) Tick(send func(int, txn.Op)) {
	for _, w := range c.coordinators {
		w.Tick(func(group int, op txn.Op) {
			send(group, op)
			w.checkSend(group, op)
		})
		w.checkOutcome()
	}
}

func (c *client) Receive(group int, op txn.Op, reply txn.Reply) {
	w := c.coordinators[slices.IndexFunc(c.coordinators, func(w *watchedCoordinator) bool { return w.id == op.Txn })]
	if op.Kind == txn.Read && reply.Status == txn.OK {
		if w.replies[op.Key] == nil {
			w.replies[op.Key] = map[int]string{}
		}
		w.replies[op.Key][reply.Version] = reply.Value
	}
	w.Receive(group, op, reply)
	w.checkOutcome()
}

// watchedCoordinator extends watched with the checks that apply only to coordinators: the Read and
// Prepare operations, and the outcome that is reported to the client.
type watchedCoordinator struct {
	watched
	coordinator  Coordinator
	client       *client
	request      Request
	began, ended int // in ticks

	replies        map[string]map[int]string // the values read so far, by key and version
	values, writes map[string]string         // the input and output of the latest call to Compute
	lastPrepare    [groups.Count + 1]txn.Op  // the latest Prepare to each group that was checked
	prepared       []int                     // the groups that have been sent a Prepare
	reported       txn.Outcome
}

// compute wraps the transaction's Compute function. It checks that all keys have been read, and
// that their values do not change once a Prepare has been sent.
func (w *watchedCoordinator) compute(values map[string]string) map[string]string {
	for _, key := range w.request.Keys {
		if len(w.replies[key]) == 0 {
			w.judge.fail(RulePrepare, "The coordinator of T%d called Compute before it had read %s.", w.id, key)
		}
	}
	if len(w.prepared) > 0 && !maps.Equal(values, w.values) {
		w.judge.fail(RulePrepare, "The coordinator of T%d called Compute with %v, but it has already sent a Prepare "+
			"that is based on %v. Has a late reply to Read replaced a value?", w.id, values, w.values)
	}
	if w.values == nil || !maps.Equal(values, w.values) {
		w.values = maps.Clone(values)
		w.writes = w.request.Compute(values)
	}
	return maps.Clone(w.writes)
}

// isDone reports whether the coordinator has nothing left to do, even if it is still waiting for a reply.
func (w *watchedCoordinator) isDone() bool {
	finished := w.judge.record(w.id).finished
	unfinished := slices.ContainsFunc(w.prepared, func(group int) bool { return finished[group] == txn.Undecided })
	return w.reported != txn.Undecided && !unfinished
}

func (w *watchedCoordinator) checkSend(group int, op txn.Op) {
	switch {
	case op.Txn == w.id && op.Kind == txn.Read:
		if !slices.Contains(w.request.Keys, op.Key) || group != txn.GroupOf(op.Key) {
			w.judge.fail(RulePrepare, "The coordinator sent \"%v\" to group %d. It must read the keys %v, each from "+
				"the group that stores it.", op, group, w.request.Keys)
		}
	case op.Txn == w.id && op.Kind == txn.Prepare:
		// Skip an unchanged retry, because an outage has very many of them.
		if group >= 1 && group <= groups.Count && !samePrepare(op, w.lastPrepare[group]) {
			w.checkPrepare(group, op)
			w.lastPrepare[group] = op.Clone()
		}
	case op.Kind == txn.Decide && op.Outcome == txn.Committed && w.reported == txn.Aborted && w.decision != txn.Aborted:
		w.judge.fail(RuleReport, "The coordinator sent \"%v\" after it had reported that T%d is Aborted.", op, w.id)
	default:
		w.watched.checkSend(group, op)
	}
}

func samePrepare(a, b txn.Op) bool {
	sameMaps := maps.Equal(a.Versions, b.Versions) && maps.Equal(a.Writes, b.Writes)
	return a.Kind == b.Kind && sameMaps && slices.Equal(a.Participants, b.Participants)
}

// checkPrepare checks that a Prepare carries exactly the group's share of the versions that were
// read and of the writes that Compute returned.
func (w *watchedCoordinator) checkPrepare(group int, op txn.Op) {
	fail := func(reason string, args ...any) {
		w.judge.fail(RulePrepare, "The coordinator sent \"%v\" to group %d, but "+reason+".",
			append([]any{op, group}, args...)...)
	}
	if !slices.Contains(w.prepared, group) {
		w.prepared = append(w.prepared, group)
	}
	isElsewhere := func(key string) bool { return txn.GroupOf(key) != group }
	ownKeys := slices.DeleteFunc(slices.Sorted(slices.Values(w.request.Keys)), isElsewhere)
	ownWrites := maps.Clone(w.writes)
	maps.DeleteFunc(ownWrites, func(key, _ string) bool { return isElsewhere(key) })
	switch {
	case w.values == nil:
		fail("it has not called Compute")
	case !slices.Contains(w.participants, group) || !slices.Equal(op.Participants, w.participants):
		fail("it must go to the participants %v, and list them in Participants", w.participants)
	case !slices.Equal(slices.Sorted(maps.Keys(op.Versions)), ownKeys):
		fail("Versions must contain exactly the keys %v, whether they are written or only read", ownKeys)
	case !maps.Equal(op.Writes, ownWrites):
		fail("Writes is %v instead of %v", op.Writes, ownWrites)
	}
	for _, key := range ownKeys {
		if value, ok := w.replies[key][op.Versions[key]]; !ok || value != w.values[key] {
			fail("no Read has returned version %d of %s together with [%s], the value that was passed to Compute",
				op.Versions[key], key, w.values[key])
		}
	}
}

// checkOutcome polls the coordinator's Outcome method and checks the result whenever it changes.
func (w *watchedCoordinator) checkOutcome() {
	j := w.judge
	outcome := w.coordinator.Outcome()
	if outcome == w.reported {
		return
	}
	j.world.Note("the client is told: T%d is %v", w.id, outcome)
	j.log("%s is told that T%d is %v", j.Name(w.client.node), w.id, outcome)
	switch {
	case w.reported != txn.Undecided:
		j.fail(RuleReport, "The outcome of T%d changed from %v to %v.", w.id, w.reported, outcome)
	case !w.actOn(outcome):
		j.fail(RuleReport, "The coordinator reported that T%d is %v, but %s.", w.id, outcome, w.whyUnsure())
	case outcome == txn.Aborted && w.request.mustCommit:
		j.fail(RuleCommit, "T%d was aborted, although it ran alone on a perfect network.", w.id)
	}
	w.reported = outcome
	w.ended = j.world.Now()
}
