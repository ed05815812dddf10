//go:build simulator || long

package experiments

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/lab/labtest"
	"github.com/prakashpandey/vegadb/sim/world"
)

// This file checks, from the simulator's events alone, that each cell of a table does what the
// labels of its row and its column say. In a row that disables a safeguard, the events must show
// that the safeguard was bypassed. Small integers are node numbers, and times are milliseconds.

// cell is the run of one table cell.
type cell struct {
	*labtest.Run
	t        *testing.T
	row, col int
}

const anywhere = labtest.Anywhere

func (c cell) expect(what string, got, want any) {
	c.t.Helper()
	if got != want {
		c.t.Errorf("%s: the events show %v, but the table says %v", what, got, want)
	}
}

// lastCall returns the start of the run's last operation of a kind, and lastReturn its end.
func (c cell) lastCall(kind lincheck.Kind) labtest.Event[world.Call] {
	return labtest.Last(c.Events, anywhere, func(e world.Call) bool { return e.Op.Kind == kind })
}

func (c cell) lastReturn(kind lincheck.Kind) labtest.Event[world.Return] {
	return labtest.Last(c.Events, anywhere, func(op world.Return) bool { return op.Kind == kind })
}

// fault returns the last start of a fault of the given kind.
func (c cell) fault(name string) labtest.Event[world.Fault] {
	return labtest.Last(c.Events, anywhere, func(f world.Fault) bool { return f.Name == name && !f.Ends })
}

// nodesWith returns how many nodes have an event of type T that satisfies a condition.
func nodesWith[T any](events labtest.Events, condition func(T) bool) int {
	nodes := map[int]bool{}
	for _, e := range labtest.All(events, anywhere, condition) {
		nodes[e.Place] = true
	}
	return len(nodes)
}

// The ways in which a node can treat a read.
const (
	servedDirectly    = "served without asking"
	servedAfterAsking = "served after asking"
	askedInVain       = "asked, but did not serve"
	notServed         = "neither asked nor served"
)

// treatmentBy returns how a node treated the last read while the app was waiting for that node.
func (c cell) treatmentBy(node int) string {
	requests := labtest.All(c.Events.Between(c.lastCall(lincheck.Get).Ms, end), anywhere,
		func(r world.Request) bool { return r.To == node && r.Op == wire.OpGet })
	if len(requests) == 0 {
		return "never received it"
	}
	wait := c.Events.Between(c.Ms(requests[0].What.Arrived), requests[0].Ms+400)
	replies := labtest.All(wait, node, func(r world.Response) bool { return r.Status == wire.OK })
	if len(replies) > 0 {
		asked := labtest.Any(wait.Between(0, replies[0].Ms), node, labtest.AsksForConfirmation)
		return choose(asked, servedAfterAsking, servedDirectly)
	}
	return choose(labtest.Any(wait, node, labtest.AsksForConfirmation), askedInVain, notServed)
}

// expectPreVote checks experiments 6 and 7, in whose first column node 2 loses its leader for two
// seconds. In the second column, the safeguard has no occasion to act.
func (c cell) expectPreVote() {
	c.expect("node 2 starts an election", labtest.Any(c.Events.Between(0, end), 2, labtest.Carries(raftpb.MsgVote)),
		c.row == 0 && c.col == 0)
	c.expect("a node asks for pre-votes", labtest.Any(c.Events.Between(0, end), anywhere, labtest.Carries(raftpb.MsgPreVote)),
		c.row == 1 && c.col == 0)
}

func isClientWrite(e world.Entry) bool { return e.Write.Sequence != 0 }

// settings holds the check for each experiment, except for the placements of experiment 11, which
// have no events.
var settings = map[int]func(c cell){
	1: func(c cell) {
		hasNote := func(entries world.Appended) bool { return slices.ContainsFunc(entries, isClientWrite) }
		c.expect("other nodes with the note", nodesWith(c.Events.Between(0, c.fault("power").Ms), hasNote)-1, 2-c.row)
		atLastStep := c.Events.Between(0, c.Story.Steps[len(c.Story.Steps)-1].At+instant)
		c.expect("the old leader has rejoined", atLastStep.Replica(1).HasLeader, c.col == 1)
	},
	2: func(c cell) {
		read := c.lastCall(lincheck.Get)
		c.expect("the reader", read.Place, []int{ben, ana}[c.col])
		c.expect("the level", read.What.Op.Level, []lincheck.Level{
			lincheck.Local, lincheck.Bounded, lincheck.Session, lincheck.Lease, lincheck.Linearizable}[c.row])
		c.expect("node 2", c.treatmentBy(2), choose(c.row == 0 || (c.row == 2 && c.col == 0), servedDirectly, notServed))
		if c.row >= 3 {
			c.expect("the leader", c.treatmentBy(1), choose(c.row == 3, servedDirectly, servedAfterAsking))
		}
	},
	3: func(c cell) {
		done := c.lastReturn(lincheck.Put).Ms
		note := labtest.Last(c.Events.Between(0, done), 1, func(a world.Applied) bool { return isClientWrite(a.Entry) })
		synced := func(r world.Replica) bool { return r.Group == 1 && r.Synced >= note.What.Index }
		failure := c.fault("power").Ms
		c.expect("seconds until the power fails", math.Round((failure-done)/1000), float64(2*c.col))
		c.expect("two disks have the note at the reply", nodesWith(c.Events.Between(0, done), synced) >= 2, c.row == 2)
		c.expect("two disks have it at the failure", nodesWith(c.Events.Between(0, failure), synced) >= 2, c.row+c.col >= 2)
	},
	4: func(c cell) {
		read := c.lastCall(lincheck.Get)
		c.expect("ms since the partition", math.Round(read.Ms-c.fault("isolate").Ms), []float64{2400, 50}[c.col])
		c.expect("the read accepts a lease", read.What.Op.Level == lincheck.Lease, c.row == 1)
		c.expect("node 1 believes that it leads", c.Events.Between(0, read.Ms).Replica(1).Leads, true)
		c.expect("node 1 freezes during the read", labtest.Any[world.Fault](c.Events.Between(read.Ms, read.Ms+400), 1), false)
		c.expect("node 1", c.treatmentBy(1), choose(c.row+c.col >= 2, servedDirectly, askedInVain))
	},
	5: func(c cell) {
		attempts := labtest.All(c.Events, ana, func(r world.Request) bool { return r.Op == wire.OpIncrement })
		c.expect("attempts", len(attempts), []int{2, 2, 1}[c.row])
		c.expect("the retry has a new number", attempts[0].What.Write != attempts[len(attempts)-1].What.Write, c.row == 0)
		c.expect("the request is lost", attempts[0].What.Arrived == 0, c.col == 1)
		c.expect("the reply is lost", labtest.Any(c.Events, 1, func(r world.Response) bool { return r.Arrived == 0 }), c.col == 0)
	},
	6: func(c cell) {
		c.expect("ms of isolation", math.Round(labtest.Last[world.Fault](c.Events, 2).Ms-c.fault("isolate").Ms),
			[]float64{2000, 300}[c.col])
		c.expectPreVote()
	},
	7: func(c cell) {
		c.expect("the cable leads to the leader", c.Events.Between(-end, 0).Replica(c.fault("link").Place).Leads, c.col == 0)
		c.expectPreVote()
	},
	8: func(c cell) {
		change := labtest.All(c.Events, anywhere, func(m world.Members) bool { return slices.Contains(m.Voters, 4) })[0]
		c.expect("the new voters", fmt.Sprint(change.What.Voters), "[1 2 4]")
		c.expect("the change has two steps", len(change.What.Outgoing) > 0, c.row == 1)
		c.expect("the network splits at the change", math.Abs(c.fault("split").Ms-change.Ms) < 1, c.col == 0)
	},
	9: func(c cell) {
		before := c.Events.Between(0, c.fault("power").Ms)
		notes := labtest.All(before, ana, func(op world.Return) bool { return op.Outcome == lincheck.OK })
		c.expect("notes", len(notes), []int{150, 50, 300}[c.row])
		c.expect("the notes are long", len(notes[0].What.Value) > 100, c.col == 0)
		snapshot := labtest.Last[world.Snapshot](before, 2).What.Index
		newer := labtest.All(before, 2, func(a world.Applied) bool { return isClientWrite(a.Entry) && a.Index > snapshot })
		c.expect("notes after the last snapshot", fmt.Sprint(len(newer)), c.Story.Found)
	},
	10: func(c cell) {
		after := c.Events.Between(c.fault("flip").Ms, end)
		c.expect("node 2 rejects its log", labtest.Any[world.Fatal](after, 2), c.row == 0)
		c.expect("node 2 applies the corrupt entry",
			labtest.Any(after, 2, func(a world.Applied) bool { return a.Value == "eggs: 13" }), c.row == 1)
		c.expect("Ben reads any replica", c.lastCall(lincheck.Get).What.Op.Level == lincheck.Local, c.col == 0)
		c.expect("Ben's request reaches node 2",
			labtest.Any(after, ben, func(r world.Request) bool { return r.To == 2 }), c.row == 1)
	},
	12: func(c cell) {
		calls := labtest.All[world.Call](c.Events, ana)
		c.expect("the lifetime of the lock", calls[0].What.Step.TTLMs, []int64{300, 3000}[c.col])
		c.expect("Ana's write has a condition", calls[2].What.Op.Kind == lincheck.CompareAndPut, c.row == 1)
		c.expect("Ben gets the lock", labtest.All[world.Return](c.Events, ben)[0].What.Found, c.col == 0)
	},
	13: func(c cell) {
		story := c.Events.Between(0, end)
		lost := labtest.All(story, 1, func(e labtest.Exchange) bool { return e.To == 3 && e.Arrived == 0 })[0]
		c.expect("the lost message is a FINISH", lost.What.Request.Kind() == "FINISH", c.col == 0)
		decisions := labtest.All(story, anywhere, func(e labtest.Participated) bool { return e.Message.IsRecovery() })
		c.expect("the successor decides", len(decisions) > 0, true)
		for _, d := range decisions {
			c.expect("the successor commits", d.What.Message.Commits(), []bool{c.col == 0, false, true}[c.row])
		}
	},
	14: func(c cell) {
		c.expect("slow disks", len(c.Events.Faults()), []int{1, 3}[c.col])
		c.expect("the leader's disk is slow", c.Events.HasFault(1, "slow"), true)
		isHeldBack := c.row == 1 && c.col == 0
		c.expect("a node is held back", labtest.Any[world.HeldBack](c.Events, anywhere), isHeldBack)
		c.expect("node 1 leads at the end", c.Events.Replica(1).Leads, !isHeldBack)
	},
}
