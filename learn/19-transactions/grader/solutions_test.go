//go:build integration || long

package grader

import (
	"cmp"
	"hash/crc32"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
	"github.com/prakashpandey/vegadb/learn/19-transactions/txn"
	"github.com/prakashpandey/vegadb/learn/groups"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file tests the grader itself, using a second solution into which one bug at a time can be
// injected. The grader must accept the correct version, and must name the right rule for each bug.
//
// A solution implements two-phase commit across groups, each of which stores some of the keys. A
// coordinator first sends Read for each key's value and version. Prepare then asks each
// participating group to validate those versions, lock the keys and vote. Decide stores the outcome
// at the first participant, where the first proposal wins, and Finish makes each group apply or
// discard the writes and unlock. If locks are held for too long, a recovery proposes to abort, and
// finishes the transaction with whichever outcome was stored.
//
// A plan is a schedule of requests and faults. simulator.Find runs a list of plans, and returns the
// first run that breaks a rule, or nil.

// mistakes maps each bug that can be injected into the second solution to the rule that the grader
// must report.
var mistakes = map[bug]string{
	"keeps locks in a global variable":          groups.RuleReplay,
	"takes versions from a clock":               RuleRead,
	"clears the Writes map of a Prepare":        groups.RuleSharing,
	"never changes a version":                   RuleRead,
	"derives the version from the value":        RuleRead,
	"keeps the version of an unchanged value":   RuleRead,
	"deletes the version of an empty value":     RuleRead,
	"reads past the lock of an empty write":     RuleReadLock,
	"reads past a lock":                         RuleReadLock,
	"validates nothing":                         RuleValidate,
	"validates only writes":                     RuleValidate,
	"locks only writes":                         RuleLock,
	"always votes No":                           RuleVote,
	"waits for a lock":                          RuleVote,
	"locks before it validates":                 RuleVote,
	"conflicts with its own locks":              RuleVote,
	"locks the whole group":                     RuleVote,
	"prepares after an abort":                   RuleLatePrepare,
	"prepares after a commit":                   RuleLatePrepare,
	"lets the last decision win":                RuleDecision,
	"forgets the decision on Finish":            RuleDecision,
	"applies the writes of an abort":            RuleFinish,
	"keeps the locks after an abort":            RuleFinish,
	"releases other transactions' locks":        RuleFinish,
	"skips an empty write":                      RuleFinish,
	"applies Finish twice":                      RuleFinishOnce,
	"aborts on a timeout":                       RuleTimeout,
	"does not send its read versions":           RulePrepare,
	"lets a late Read replace a value":          RulePrepare,
	"does not send an empty write":              RulePrepare,
	"commits with a majority":                   RuleVotes,
	"counts a Yes twice":                        RuleVotes,
	"decides at the last participant":           RuleVotes,
	"recovery proposes to commit":               RuleVotes,
	"recovery aborts without asking":            RuleObey,
	"recovery ignores the decision":             RuleObey,
	"recovery reads a global variable":          RuleObey,
	"coordinator ignores the decision":          RuleObey,
	"reports success after the votes":           RuleReport,
	"reports an abort after proposing a commit": RuleReport,
	"always aborts":                             RuleCommit,
	"retries after a No":                        RuleEnds,
	"mistakes nil writes for unfinished reads":  RuleEnds,
	"sends Finish forever":                      RuleEnds,
	"leaves Finish to recovery":                 RuleEnds,
	"sends Finish only once":                    RuleEnds,
	"recovery does nothing":                     RuleRecover,
	"recovery sends Finish only once":           RuleRecover,
}

func TestGrade_NamesTheRuleThatEachMistakeBreaks(t *testing.T) {
	for mistake, rule := range mistakes {
		t.Run(string(mistake), func(t *testing.T) {
			result := simulator.Find(plansFor(mistake, rule), mistake.solution().Build)
			if result == nil {
				t.Fatal("the grader accepted this incorrect solution")
			}
			if result.Rule != rule {
				t.Errorf("the grader reported %q (%s), want %q", result.Rule, result.Detail, rule)
			}
			// The student sees the failing run as a diagram, which must be short enough to read.
			if rows := strings.Count(result.Story(1000), "\n"); rows == 0 || rows > 45 {
				t.Errorf("the diagram has %d rows; want 1 to 45. It ends with:\n%s", rows, result.Story(12))
			}
		})
	}
}

// plansFor returns the plans to run for a mistake. To save time, it skips the parts of grading that
// come before the one that detects the mistake, except in long test runs.
func plansFor(mistake bug, rule string) []simulator.Plan {
	// A rule's text starts with its number. Rules 1 to 10 are for groups, and the rest are for
	// coordinators and recovery.
	number, _ := strconv.Atoi(strings.Split(rule, ".")[0])
	// The argument 5 is the number of random plans that each part adds to its scripted ones.
	parts := parts(5, simulator.Short)
	first := 0
	switch {
	// Only a recovery can store a decision that differs from the coordinator's proposal, so the
	// coordinator bug here also needs the third part.
	case strings.HasPrefix(string(mistake), "recovery"), mistake == "coordinator ignores the decision":
		first = 2
	case number >= 11:
		first = 1
	}
	// suite.Size returns its first argument normally, and its second in the long test suite.
	return slices.Concat(parts[suite.Size(first, 0):]...)
}

// The second solution without any bug must pass. Each part of grading includes 5 random runs, or
// 300 in the long test suite.
func TestGrade_AcceptsADifferentDesign(t *testing.T) {
	longest := suite.Size(simulator.Long, simulator.Longest)
	if result := Grade(bug("").solution(), suite.Size(5, 300), longest); result != nil {
		t.Errorf("the grader rejected a correct solution: %s\n%s\n%s", result.Rule, result.Detail, result.Story(40))
	}
}

func TestPage_HasAMistakeForEachRule(t *testing.T) {
	page, err := os.ReadFile("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	caught := map[string]bool{"18": true} // covered by TestHistory_RevealsMistakesWithoutTheOtherRules
	for _, rule := range mistakes {
		number, _, _ := strings.Cut(rule, ".")
		caught[number] = true
	}
	rules := regexp.MustCompile(`(?m)^(\d+)\. \*\*`).FindAllStringSubmatch(string(page), -1)
	if len(rules) == 0 {
		t.Fatal("found no numbered rules in README.md")
	}
	for _, rule := range rules {
		if !caught[rule[1]] {
			t.Errorf("no entry in mistakes breaks rule %s, want at least one", rule[1])
		}
	}
}

// The other rules catch every mistake before it can affect the history, so this test disables them
// to exercise the serializability check.
func TestHistory_RevealsMistakesWithoutTheOtherRules(t *testing.T) {
	// This plan invites write skew. In tick 1, the client Ana starts T1, which writes b and reads
	// a, while Ben starts T2, which writes a and reads b. They must not both commit without one
	// seeing the other's write. Nodes is the highest node number in the run, so the recovery node
	// takes part too.
	skew := simulator.Plan{Nodes: Recovery, Ticks: 40, Calm: calm, Events: []simulator.Event{
		groups.At(1, Ana, listRequest(1, "b", "a")),
		groups.At(1, Ben, listRequest(2, "a", "b")),
	}}
	// Ana is isolated after her reads, and sends her Prepares when Ben has finished.
	slow := skew
	slow.Events = append(slices.Clone(skew.Events), simulator.Event{At: 9, Kind: simulator.Cut, Nodes: []int{Ana}})
	for _, mistake := range []bug{"validates only writes", "locks only writes"} {
		solution := mistake.solution()
		// Run skew once for the loss of each of its first 12 messages, and then run slow.
		result := simulator.Find(append(groups.Sweep(skew, 12, 3, groups.Lose), slow),
			func(w *simulator.World) simulator.System {
				j := solution.NewJudge(w)
				j.fail = func(rule, format string, args ...any) {
					if rule == RuleSerializable {
						w.Fail(rule, format, args...)
					}
				}
				return j.System()
			})
		if result == nil || result.Rule != RuleSerializable {
			t.Errorf("grading a solution that %s returned %+v, want the rule %q", mistake, result, RuleSerializable)
		}
	}
}

// bug selects a mistake to inject into a second solution to this step. The empty bug selects the
// correct version.
//
// The second solution deliberately differs from the reference solution. Its group has no lock
// table, lets readers share a key, remembers its No votes, and uses the last writer's ID as the
// version. Its coordinator contacts one group at a time, gives up after a while, and aborts without
// storing a decision.
type bug string

func (b bug) solution() Solution {
	// These variables play the role of global variables for the bugs that need them.
	pending := map[int]txn.Op{}
	outcomes := map[int]txn.Outcome{}
	clock := 0
	return Solution{
		NewGroup: func() Group {
			g := &sharingGroup{
				bug: b, clock: &clock, data: map[string]txn.Reply{}, pending: map[int]txn.Op{},
				old: map[int]txn.Op{}, closed: map[int]bool{}, decisions: map[int]txn.Outcome{},
			}
			if b == "keeps locks in a global variable" {
				clear(pending)
				g.pending = pending
			}
			return g
		},
		NewCoordinator: func(t txn.Transaction) Coordinator {
			delete(outcomes, t.ID)
			return &serialDriver{
				bug: b, txn: t, participants: t.Participants(), reads: map[string]txn.Reply{}, outcomes: outcomes,
			}
		},
		NewRecovery: func(id int, participants []int) Driver {
			d := &serialDriver{
				bug: b, txn: txn.Transaction{ID: id}, participants: participants, proposal: txn.Aborted,
				isRecovery: true, outcomes: outcomes,
			}
			switch b {
			case "recovery proposes to commit":
				d.proposal = txn.Committed
			case "recovery aborts without asking":
				d.outcome = txn.Aborted
			case "recovery reads a global variable":
				d.outcome = outcomes[id]
			}
			return d
		},
	}
}

// sharingGroup is the group of the second solution. Instead of a lock table, it keeps the Prepare
// of every prepared transaction in pending, keyed by transaction ID, and searches those for
// conflicts. The clock and old fields exist only for injected bugs.
type sharingGroup struct {
	bug       bug
	clock     *int
	data      map[string]txn.Reply
	pending   map[int]txn.Op
	old       map[int]txn.Op
	closed    map[int]bool // the transactions that can no longer be prepared
	decisions map[int]txn.Outcome
}

// conflicts reports whether a prepared transaction prevents a read of key or, if writing is set, a
// write.
func (g *sharingGroup) conflicts(key string, writing bool) bool {
	for _, op := range g.pending {
		_, reads := op.Versions[key]
		value, writes := op.Writes[key]
		if value == "" && g.bug == "reads past the lock of an empty write" {
			writes = false
		}
		if writes || (reads && writing && g.bug != "locks only writes") || (writing && g.bug == "locks the whole group") {
			return true
		}
	}
	return false
}

func (g *sharingGroup) Apply(op txn.Op) txn.Reply {
	reply := txn.Reply{Status: txn.OK}
	switch op.Kind {
	case txn.Read:
		if g.conflicts(op.Key, false) && g.bug != "reads past a lock" {
			return txn.Reply{Status: txn.Locked}
		}
		reply.Value = g.data[op.Key].Value
		reply.Version = g.data[op.Key].Version
	case txn.Prepare:
		reply.Status = g.prepare(op)
	case txn.Decide:
		if g.bug == "lets the last decision win" {
			delete(g.decisions, op.Txn)
		}
		reply.Outcome = cmp.Or(g.decisions[op.Txn], op.Outcome)
		g.decisions[op.Txn] = reply.Outcome
	case txn.Finish:
		g.finish(op)
	case txn.Timeout:
		if prepare, ok := g.pending[op.Txn]; ok {
			reply = txn.Reply{Status: txn.InDoubt, Participants: slices.Clone(prepare.Participants)}
		}
		if g.bug == "aborts on a timeout" {
			delete(g.pending, op.Txn)
		}
	}
	return reply
}

func (g *sharingGroup) prepare(op txn.Op) txn.Status {
	if _, ok := g.pending[op.Txn]; ok && g.bug != "conflicts with its own locks" {
		return txn.Yes
	}
	if g.closed[op.Txn] || g.bug == "always votes No" {
		return txn.No
	}
	for key, version := range op.Versions {
		_, writing := op.Writes[key]
		unchecked := g.bug == "validates nothing" || (g.bug == "validates only writes" && !writing)
		locked := g.conflicts(key, writing)
		if locked && g.bug == "waits for a lock" {
			return txn.Locked
		}
		if locked || (g.data[key].Version != version && !unchecked) {
			g.closed[op.Txn] = true
			if g.bug == "locks before it validates" {
				g.pending[op.Txn] = op
			}
			return txn.No
		}
	}
	g.pending[op.Txn] = op
	return txn.Yes
}

func (g *sharingGroup) finish(op txn.Op) {
	aborts := op.Outcome == txn.Aborted
	prepare, ok := g.pending[op.Txn]
	if g.bug == "applies Finish twice" {
		if !ok {
			prepare = g.old[op.Txn]
		}
		g.old[op.Txn] = prepare
	}
	for key, value := range prepare.Writes {
		*g.clock++
		version := op.Txn
		switch {
		case g.bug == "never changes a version", g.bug == "deletes the version of an empty value" && value == "":
			version = 0
		case g.bug == "takes versions from a clock":
			version = *g.clock
		case g.bug == "derives the version from the value":
			version = int(crc32.ChecksumIEEE([]byte(value)))
		case g.bug == "keeps the version of an unchanged value" && value == g.data[key].Value,
			g.bug == "skips an empty write" && value == "":
			continue
		}
		if !aborts || g.bug == "applies the writes of an abort" {
			g.data[key] = txn.Reply{Value: value, Version: version}
		}
	}
	g.closed[op.Txn] = true
	switch {
	case g.bug == "prepares after an abort" && aborts, g.bug == "prepares after a commit" && !aborts:
		delete(g.closed, op.Txn)
	case g.bug == "keeps the locks after an abort" && aborts:
		return
	case g.bug == "releases other transactions' locks" && ok:
		clear(g.pending)
	case g.bug == "forgets the decision on Finish":
		delete(g.decisions, op.Txn)
	case g.bug == "clears the Writes map of a Prepare":
		clear(prepare.Writes)
	}
	delete(g.pending, op.Txn)
}

// serialDriver implements both the coordinator and the recovery of the second solution. Each Tick
// sends at most one operation, which belongs to the latest phase that the driver has reached: Read,
// Prepare, Decide or Finish.
type serialDriver struct {
	bug               bug
	txn               txn.Transaction
	participants      []int
	isRecovery        bool
	reads             map[string]txn.Reply
	voted, finished   int // how many participants have replied
	proposal, outcome txn.Outcome
	outcomes          map[int]txn.Outcome
	ticks, decides    int
}

func (d *serialDriver) Outcome() txn.Outcome {
	switch {
	case d.bug == "reports success after the votes":
		return cmp.Or(d.proposal, d.outcome)
	case d.bug == "reports an abort after proposing a commit" && d.outcome == txn.Undecided && d.decides > 1:
		return txn.Aborted
	}
	return d.outcome
}

func (d *serialDriver) Tick(send func(int, txn.Op)) {
	d.ticks++
	neverGivesUp := d.bug == "retries after a No" || d.bug == "mistakes nil writes for unfinished reads"
	givesUp := (d.ticks > 20 && !neverGivesUp) || d.bug == "always aborts"
	if givesUp && d.proposal == txn.Undecided {
		d.outcome = txn.Aborted
	}
	op := txn.Op{Txn: d.txn.ID}
	switch {
	// The driver sends nothing once it is done, or if one of the next two bugs applies.
	case d.finished == len(d.participants):
	case d.isRecovery && d.bug == "recovery does nothing":
	case d.outcome != txn.Undecided && d.bug == "leaves Finish to recovery":
	case d.outcome != txn.Undecided:
		op.Kind = txn.Finish
		op.Outcome = d.outcome
		ignoreBugs := map[bool]bug{true: "recovery ignores the decision", false: "coordinator ignores the decision"}
		if d.bug == ignoreBugs[d.isRecovery] {
			op.Outcome = cmp.Or(d.proposal, d.outcome)
		}
		send(d.participants[d.finished], op)
		if d.bug == "sends Finish only once" || (d.isRecovery && d.bug == "recovery sends Finish only once") {
			d.finished++
		}
	case d.proposal != txn.Undecided:
		d.decides++
		op.Kind = txn.Decide
		op.Outcome = d.proposal
		if d.bug == "decides at the last participant" {
			send(slices.Max(d.participants), op)
		} else {
			send(d.participants[0], op)
		}
	case len(d.reads) < len(d.txn.Keys):
		op.Kind = txn.Read
		op.Key = d.txn.Keys[len(d.reads)]
		send(txn.GroupOf(op.Key), op)
	case d.bug == "mistakes nil writes for unfinished reads" && d.prepare(d.participants[0]).Writes == nil:
	default:
		send(d.participants[d.voted], d.prepare(d.participants[d.voted]))
	}
}

func (d *serialDriver) prepare(group int) txn.Op {
	values := map[string]string{}
	for key, read := range d.reads {
		values[key] = read.Value
	}
	op := txn.Op{
		Kind: txn.Prepare, Txn: d.txn.ID, Participants: d.participants,
		Versions: map[string]int{}, Writes: d.txn.Compute(values),
	}
	for key, read := range d.reads {
		value, written := op.Writes[key]
		if value == "" && d.bug == "does not send an empty write" {
			delete(op.Writes, key)
		}
		if txn.GroupOf(key) != group {
			delete(op.Writes, key)
		} else if written || d.bug != "does not send its read versions" {
			op.Versions[key] = read.Version
		}
	}
	return op
}

func (d *serialDriver) Receive(group int, op txn.Op, reply txn.Reply) {
	voting := d.proposal == txn.Undecided && d.outcome == txn.Undecided
	switch {
	case op.Kind == txn.Read && reply.Status == txn.OK:
		if _, ok := d.reads[op.Key]; !ok || d.bug == "lets a late Read replace a value" {
			d.reads[op.Key] = reply
		}
	case voting && reply.Status == txn.No && d.bug != "retries after a No":
		d.outcome = txn.Aborted
	case voting && reply.Status == txn.Yes && (group == d.participants[d.voted] || d.bug == "counts a Yes twice"):
		d.voted++
		if d.voted == len(d.participants) || (d.bug == "commits with a majority" && d.voted > len(d.participants)/2) {
			d.proposal = txn.Committed
		}
	case op.Kind == txn.Decide:
		d.outcome = reply.Outcome
		d.outcomes[d.txn.ID] = reply.Outcome
	case op.Kind == txn.Finish && d.finished < len(d.participants) && group == d.participants[d.finished]:
		d.finished++
		if d.bug == "sends Finish forever" {
			d.finished %= len(d.participants)
		}
	}
}
