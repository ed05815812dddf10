package groups

import (
	"math/rand/v2"
	"slices"

	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file provides the building blocks for plans, which are the schedules of requests and faults
// that the simulator runs. It also injects the faults that target individual messages.

// Effect specifies what a fault does to its target message.
type Effect int

// The fault effects.
const (
	Lose      Effect = iota // the message never arrives
	Crash                   // the sender crashes immediately after sending the message
	Delay                   // the message arrives late
	Duplicate               // the message arrives on time, and a copy arrives late
)

// Fault is a plan request that injects a fault into one future message, which may be an operation
// or a reply.
type Fault struct {
	Message int // 1 for the next message that any node sends, 2 for the one after it, and so on
	Effect  Effect
	Ticks   int // how many ticks a delayed message or a duplicate takes to arrive
}

// Routine returns true so that diagrams omit the request. They show the fault at the affected
// message instead.
func (Fault) Routine() bool { return true }

// send puts a message on the network and applies the fault that targets it, if any.
func (c *Cluster[Op, Reply]) send(from, to int, message any) {
	w := c.world
	if !w.Up(from) {
		// The driver crashed earlier in the same Tick.
		return
	}
	if len(c.past) < maxEchoes {
		c.past = append(c.past, transmission{from, to, message})
	}
	// Each fault counts down to its target message. No fault fires in the calm period at the end of
	// a run.
	for i := range c.faults {
		c.faults[i].Message--
	}
	i := slices.IndexFunc(c.faults, func(f Fault) bool { return f.Message == 0 })
	if i < 0 || w.Calm() > 0 {
		w.Send(from, to, message)
		return
	}
	switch fault := c.faults[i]; fault.Effect {
	case Lose:
		w.Note("lost on the way to %s", c.Name(to))
		w.Lose(from, to, message)
	case Crash:
		w.Note("crashes after the message to %s", c.Name(to))
		w.Send(from, to, message)
		w.Crash(from)
	case Delay:
		w.Note("delayed on the way to %s", c.Name(to))
		w.SendLate(from, to, message, fault.Ticks)
	case Duplicate:
		w.Note("duplicated on the way to %s", c.Name(to))
		w.Send(from, to, message)
		w.SendLate(from, to, message, fault.Ticks)
	}
}

// At returns an event that delivers request to a node at the given tick.
func At(tick, node int, request any) simulator.Event {
	return simulator.Event{At: tick, Kind: simulator.Request, Nodes: []int{node}, Request: request}
}

// Sweep returns variations of a plan that each add a single fault. There is one variation for each
// combination of an effect and one of the plan's first messages. For Delay and Duplicate, it also
// tries every delay that is a multiple of Period, up to maxDelay ticks.
func Sweep(plan simulator.Plan, messages, maxDelay int, effects ...Effect) (plans []simulator.Plan) {
	add := func(fault Fault) {
		variation := plan
		variation.Events = slices.Concat([]simulator.Event{At(1, 1, fault)}, plan.Events)
		plans = append(plans, variation)
	}
	for _, effect := range effects {
		for message := 1; message <= messages; message++ {
			if effect == Lose || effect == Crash {
				add(Fault{Message: message, Effect: effect})
				continue
			}
			for ticks := Period; ticks <= maxDelay; ticks += Period {
				add(Fault{message, effect, ticks})
			}
		}
	}
	return plans
}

// RandomPlan is like [simulator.RandomPlan], but also delays and duplicates individual messages.
// Some of the delays are so long that the message arrives after the work that it belongs to has
// finished.
func RandomPlan(seed uint64, nodes, ticks int, request func(*rand.Rand, int) simulator.Event) simulator.Plan {
	return simulator.RandomPlan(seed, nodes, ticks, func(random *rand.Rand, number int) simulator.Event {
		if random.IntN(4) > 0 {
			return request(random, number)
		}
		effect := []Effect{Delay, Duplicate}[random.IntN(2)]
		// Target one of the next four messages, with a delay of up to 60 ticks.
		return At(0, 1+random.IntN(Count), Fault{1 + random.IntN(4), effect, 1 + random.IntN(60)})
	})
}

// Script returns a plan without drivers in which the given events happen in order, one per tick.
func Script(seed uint64, events ...simulator.Event) simulator.Plan {
	events = slices.Clone(events)
	for i := range events {
		events[i].At = i + 1
	}
	return simulator.Plan{Seed: seed, Nodes: Count, Ticks: len(events), Events: events}
}

// Echoes tests a sequence of operations against late duplicates. It returns one script for each
// position in story. At that position, all earlier operations are delivered again, first from
// newest to oldest and then from oldest to newest.
func Echoes(story []simulator.Event) (plans []simulator.Plan) {
	for moment := 1; moment <= len(story); moment++ {
		past := story[:moment]
		reversed := slices.Clone(past)
		slices.Reverse(reversed)
		// reversed already ends with the oldest operation, so the forward pass starts at the second
		// one.
		plans = append(plans, Script(0, slices.Concat(past, reversed, past[1:], story[moment:])...))
	}
	return plans
}
