package lab_test

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/lab"
	"github.com/prakashpandey/vegadb/sim/world"
)

// lostReplyOrder returns an order (a description of a simulator run) in which a client increments a
// counter and the reply is lost.
func lostReplyOrder() *lab.Order {
	return &lab.Order{Seed: 7, Nodes: 3, People: []string{"Ana"}, Key: "likes", Scenario: &world.Scenario{
		EndMs: 1300, Clients: [][]world.Step{{{AtMs: 20, Do: "incr", Key: "likes"}, {AtMs: 1200, Do: "get", Key: "likes"}}},
		// The leader's replies are lost from 10 to 260 ms, which covers the increment at 20 ms but
		// not the read at 1200 ms.
		Faults: []world.ScheduledFault{{AtMs: 10, ForMs: 250, What: "replies", Node: "leader"}},
	}}
}

// If the simulator cannot inject a requested bit flip, Run must return an error instead of a story
// that blames VegaDB.
func TestOrder_MissedFlipIsAnErrorNotAViolation(t *testing.T) {
	// This fake simulator reports only that it could not flip the bit.
	missed := func(world.Config) *world.Result {
		return &world.Result{Broken: []string{"1.5s: node 2: " + world.NoFlip + "the text is not in the log"}}
	}
	if _, err := lab.Run(lostReplyOrder(), missed); err == nil || !strings.HasSuffix(err.Error(), "not in the log") {
		t.Error(err)
	}
}

// Orders come from untrusted links, so Run must reject an invalid or oversized one before it starts
// the simulator, which is nil here. The error is shown to the reader, and must not contain a raw
// struct.
func TestOrder_BeyondTheLimitsIsRejected(t *testing.T) {
	for name, change := range map[string]func(*lab.Order){
		"no scenario":       func(o *lab.Order) { o.Scenario = nil },
		"too many nodes":    func(o *lab.Order) { o.Nodes = 100 },
		"end too late":      func(o *lab.Order) { o.Scenario.EndMs = 1 << 40 },
		"too many ops":      func(o *lab.Order) { o.Scenario.Clients[0][0].Times = 1 << 30 },
		"early fault":       func(o *lab.Order) { o.Scenario.Faults[0].AtMs = -1 },
		"unknown operation": func(o *lab.Order) { o.Scenario.Clients[0][0].Do = "explode" },
		"unknown fault":     func(o *lab.Order) { o.Scenario.Faults[0].What = "gremlins" },
		"unknown node":      func(o *lab.Order) { o.Scenario.Faults[0].Node = "9" },
		"unknown bug":       func(o *lab.Order) { o.Bug = "gremlins" },
		"unknown peer":      func(o *lab.Order) { o.Scenario.Faults[0].Peer = "9" },
		"unknown policy":    func(o *lab.Order) { o.Fsync = "sometimes" },
		"unknown measure":   func(o *lab.Order) { o.Measure = "luck" },
		"too many clients":  func(o *lab.Order) { o.Flags = "-seed=7 -clients=100000" },
		"run too long":      func(o *lab.Order) { o.Flags = "-seed=7 -safety-ms=100000000" },
		"unknown flags":     func(o *lab.Order) { o.Flags = "-gremlins" },
		"a large placement": func(o *lab.Order) { o.Placement = &lab.Placement{Nodes: 3, Partitions: 1 << 30, Rule: "ring"} },
	} {
		o := lostReplyOrder()
		change(o)
		if _, err := lab.Run(o, nil); err == nil || strings.Contains(err.Error(), "{") {
			t.Errorf("%s: Run() = %v, want a readable error", name, err)
		}
	}
}
