package groups

import (
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file builds the endurance runs of steps 18 and 19, which hold a driver in one phase of its
// protocol for a long time, or put a long history between two operations.

// patience is the calm period after an outage, in ticks. It is much longer than a driver needs, so
// that one whose retries have backed off to some limit still finishes.
const patience = 1000 * Period

// Outage is a fault that makes the network lose certain operations until the calm period.
// Selecting them by their content stalls the same phase of every solution, whatever its timing.
type Outage[Op any] struct {
	Text  string // names the operations in the diagram, as in "every Freeze"
	Loses func(driver, group int, op Op) bool
}

func (o Outage[Op]) String() string { return "from now on, the network loses " + o.Text }

// Disturb returns an event that starts an [Outage] or an [Echo] at the given tick.
func Disturb(tick int, fault any) simulator.Event {
	return simulator.Event{At: tick, Kind: simulator.Disturb, Request: fault}
}

// During returns a variation of plan in which the outage is active from the start, and continues
// for the given number of driver ticks after the plan's own period of faults.
func (o Outage[Op]) During(plan simulator.Plan, length int) simulator.Plan {
	plan.Events = slices.Concat([]simulator.Event{Disturb(1, o)}, plan.Events)
	plan.Ticks += length * Period
	plan.Calm = patience
	return plan
}

// WithEchoes returns variations of plan in which a driver that the outage has stalled receives all
// earlier replies again, along with fresh replies to all its earlier operations. Random faults
// rarely produce these orders of events.
func (o Outage[Op]) WithEchoes(plan simulator.Plan) (plans []simulator.Plan) {
	for _, echo := range []Echo{{}, {NewestFirst: true}} {
		variation := o.During(plan, 5)
		variation.Events = append(variation.Events, Disturb(plan.Ticks, echo))
		plans = append(plans, variation)
	}
	return plans
}

// Echo is a fault that delivers another copy of each different message of the run so far.
type Echo struct{ NewestFirst bool }

func (Echo) String() string { return "the network duplicates the earlier messages of all nodes" }

// maxEchoes is the number of messages that a run remembers for Echo.
const maxEchoes = 300

// transmission is a message that a node has sent.
type transmission struct {
	from, to int
	message  any
}

func (c *Cluster[Op, Reply]) echo(e Echo) {
	past := slices.Clone(c.past)
	if e.NewestFirst {
		slices.Reverse(past)
	}
	seen := map[string]bool{}
	for _, t := range past {
		if key := fmt.Sprint(t.from, t.to, t.message); !seen[key] {
			seen[key] = true
			c.world.SendLate(t.from, t.to, t.message, 1)
		}
	}
}

// History returns a script in which a workload runs for the given number of rounds between two
// sequences of operations.
func History(before []simulator.Event, load simulator.Workload, rounds int, after []simulator.Event) simulator.Plan {
	plan := Script(0, slices.Concat(before, []simulator.Event{load.Event(0)}, after)...)
	for i := len(before) + 1; i < len(plan.Events); i++ {
		plan.Events[i].At += rounds - 1
	}
	plan.Ticks += rounds - 1
	return plan
}
