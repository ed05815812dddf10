package lab_test

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/tools/lincheck"
	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// lostReplyOrder returns an order (a description of a simulator run) in which a client increments a
// counter and the reply is lost.
func lostReplyOrder() *lab.Order {
	return &lab.Order{Seed: 7, Nodes: 3, Script: "Ana 20 incr likes\nAna 1200 get likes", Scenario: &world.Scenario{
		EndMs: 1300,
		// The leader's replies are lost from 10 to 260 ms, which covers the increment at 20 ms but
		// not the read at 1200 ms.
		Faults: []world.ScheduledFault{{AtMs: 10, ForMs: 250, What: "replies", Node: "leader"}},
	}}
}

// check passes an order to a fake simulator. It returns the scenario that the simulator has received,
// or the problems for which the order was rejected.
func check(t *testing.T, o *lab.Order) (scenario *world.Scenario, problems lab.Problems) {
	t.Helper()
	_, err := lab.Run(o, func(c world.Config) *world.Result {
		scenario = c.Scenario
		return &world.Result{Config: c}
	})
	if err != nil && !errors.As(err, &problems) {
		t.Fatalf("Run() = %v, want an error of type Problems", err)
	}
	return scenario, problems
}

func TestScript_LineBecomesAStep(t *testing.T) {
	for line, want := range map[string]world.Step{
		"put colour #ff0000":         {Do: "put", Key: "colour", Value: "#ff0000"},
		"put  k \t oat   milk \r":    {Do: "put", Key: "k", Value: "oat milk"},
		`put "my key" "@2  ""x5"""`:  {Do: "put", Key: "my key", Value: `@2  "x5"`},
		`put x1 5" nails x3/20 @2`:   {Do: "put", Key: "x1", Value: `5" nails`, Times: 3, EachMs: 20, Node: 2},
		"put k local":                {Do: "put", Key: "k", Value: "local"},
		"get local":                  {Do: "get", Key: "local"},
		"get k linearizable @leader": {Do: "get", Key: "k", Node: 1},
		"get k age=200 bounded x2":   {Do: "get", Key: "k", Level: lincheck.Bounded, AgeMs: 200, Times: 2},
		"lock k ttl=300":             {Do: "lock", Key: "k", Value: "Émile", TTLMs: 300},
	} {
		want.AtMs = 20
		sc, problems := check(t, &lab.Order{Nodes: 3, Script: "# a comment\n\nÉmile 20 " + line})
		if problems != nil || !reflect.DeepEqual(sc.Clients, [][]world.Step{{want}}) {
			t.Errorf("%q: got %+v and the problems %v, want %+v", line, sc, problems, want)
		}
	}
}

func TestScript_EachWrongLineIsReported(t *testing.T) {
	lines := []string{
		"Ana 20 put k", "Ana 20 put k x5", "Ana 20 swap k", "Ana 20 put", "Ana 20 get @2", "Ana 20 get k locl",
		"Ana 20 get k local lease", "Ana 20 incr k 5", "Ana 20 delete k # why", "Ana 20 gte k", "Ana 20", "Ana get k now",
		"Ana -1 get k", "Ana 1e3 get k", "Ana 99999999999999999999 get k", "20 Ana get k", "A*a 20 get k", "ana 20 get k",
		"Ana 20 get k @4", "Ana 20 get k @0", "Ana 20 get k @all", "Ana 20 get k @1 @2", "Ana 20 get k x0",
		"Ana 20 put k v x5/", "Ana 20 get k x1000/1000", "Ana 20 get k age=5", "Ana 20 put k v ttl=5",
		"Ana 20 lock k ttl=0", `Ana 20 put k "open`, `Ana 20 put k ""`, `Ana 20 put k "a"b`, "Ana 20 transfer 30",
		"Ana 20 put k " + strings.Repeat("long", 100),
	}
	o := &lab.Order{Nodes: 3, Script: "Ana 0 get k\n" + strings.Join(lines, "\n")}
	sc, problems := check(t, o)
	if sc != nil {
		t.Error("the wrong script was simulated")
	}
	for i, line := range lines {
		if !slices.ContainsFunc(problems, func(p lab.Problem) bool { return p.Field == "script" && p.Line == i+2 }) {
			t.Errorf("%q was not reported", line)
		}
	}
}

// Orders come from untrusted links, so Run must reject an invalid or oversized one before it starts
// the simulator.
func TestOrder_WrongSettingIsReportedWithItsField(t *testing.T) {
	fault := func(f world.ScheduledFault) func(*lab.Order) {
		return func(o *lab.Order) { o.Scenario.Faults = append(o.Scenario.Faults, f) }
	}
	for i, c := range []struct {
		field  string
		line   int
		change func(*lab.Order)
	}{
		{"script", 0, func(o *lab.Order) { o.Script = "# nothing" }},
		{"script", 0, func(o *lab.Order) { o.Script = "Ana 0 get k x600\nAna 0 get k x600" }},
		{"script", 7, func(o *lab.Order) {
			o.Script = "A 0 get k\nB 0 get k\nC 0 get k\nD 0 get k\nE 0 get k\nF 0 get k\nG 0 get k"
		}},
		{"script", 2, func(o *lab.Order) { o.Scenario.EndMs = 1000 }},
		{"script", 1, func(o *lab.Order) { o.Nodes, o.Script = 1, "Ana 0 get k @2" }},
		{"nodes", 0, func(o *lab.Order) { o.Nodes = 100 }},
		{"nodes", 0, func(o *lab.Order) { o.Spares = 1<<63 - 1 }},
		{"bug", 0, func(o *lab.Order) { o.Bug = "gremlins" }},
		{"fsync", 0, func(o *lab.Order) { o.Fsync = "sometimes" }},
		{"faults", 1, func(o *lab.Order) { o.Nodes, o.Scenario.Faults[0].Node = 1, "2" }},
		{"faults", 1, func(o *lab.Order) { o.Nodes, o.Scenario.Faults[0].What = 1, "isolate" }},
		{"faults", 2, fault(world.ScheduledFault{What: "gremlins", Node: "1"})},
		{"faults", 2, fault(world.ScheduledFault{What: "kill", Node: "1", AtMs: -1})},
		{"faults", 2, fault(world.ScheduledFault{What: "kill", Node: "1", AtMs: 1300})},
		{"faults", 2, fault(world.ScheduledFault{What: "kill", Node: "1", ForMs: -1})},
		{"faults", 2, fault(world.ScheduledFault{What: "link", Node: "1", Peer: "9"})},
		{"faults", 2, fault(world.ScheduledFault{What: "link", Node: "1", Peer: "leader"})},
		{"faults", 2, fault(world.ScheduledFault{What: "split", Node: "all", Peer: "1"})},
		{"faults", 2, fault(world.ScheduledFault{What: "join", Node: "3"})},
		{"faults", 2, fault(world.ScheduledFault{What: "flip", Node: "3"})},
		{"flags", 0, func(o *lab.Order) { o.Flags = "-seed=7 -clients=100000" }},
		{"flags", 0, func(o *lab.Order) { o.Flags = "-seed=7 -safety-ms=100000000" }},
		{"flags", 0, func(o *lab.Order) { o.Flags = "-nodes=-1" }},
		{"flags", 0, func(o *lab.Order) { o.Flags = "-gremlins" }},
		{"flags", 0, func(o *lab.Order) { o.Flags = "seed 7" }},
		{"", 0, func(o *lab.Order) { o.Scenario.EndMs = 1 << 40 }},
		{"", 0, func(o *lab.Order) { o.Measure = "luck" }},
		{"", 0, func(o *lab.Order) { o.Asides = []lab.Aside{{Person: 1}} }},
		{"", 0, func(o *lab.Order) { o.Placement = &lab.Placement{Nodes: 3, Partitions: 1 << 30, Rule: "ring"} }},
	} {
		o := lostReplyOrder()
		c.change(o)
		if _, got := check(t, o); len(got) != 1 || got[0].Field != c.field || got[0].Line != c.line {
			t.Errorf("case %d: got the problems %#v, want one in the field %q and line %d", i, got, c.field, c.line)
		}
	}
}

// If the simulator cannot inject a requested bit flip, Run must return an error instead of a story
// that blames VegaDB.
func TestOrder_MissedFlipIsAProblemNotAViolation(t *testing.T) {
	missed := func(world.Config) *world.Result {
		return &world.Result{Events: []world.Event{{Place: 2, What: world.FaultFailed{Index: 4, Reason: "no such text"}}}}
	}
	_, err := lab.Run(lostReplyOrder(), missed)
	if got, _ := errors.AsType[lab.Problems](err); len(got) != 1 || got[0].Field != "faults" || got[0].Line != 5 {
		t.Errorf("Run() = %v, want a problem with the fifth fault", err)
	}
}

// Any script is either simulated, or rejected with problems that refer to its lines.
func FuzzScript(f *testing.F) {
	f.Add("Ana 20 put \"k\" v x5/20 @2\n# comment\nBen 9 get k bounded age=5\nBen 9 lock k ttl=1")
	f.Fuzz(func(t *testing.T, script string) {
		sc, problems := check(t, &lab.Order{Nodes: 3, Script: script})
		if (sc == nil) == (problems == nil) {
			t.Fatalf("got the scenario %+v and the problems %v, want exactly one of them", sc, problems)
		}
		for _, p := range problems {
			if p.Field != "script" || p.Line > 1+strings.Count(script, "\n") {
				t.Errorf("the problem %+v does not refer to the script", p)
			}
		}
	})
}
