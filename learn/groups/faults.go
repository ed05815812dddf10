package groups

import (
	"math/rand/v2"
	"slices"

	"github.com/prakashpandey/vegadb/learn/simulator"
)

// Effect is what a fault does to its message.
type Effect int

// The effects of faults.
const (
	Lose      Effect = iota // the message never arrives
	Crash                   // the sender crashes immediately after sending the message
	Delay                   // the message arrives late
	Duplicate               // the message arrives on time, and a copy arrives late
)

// Fault is a request that aims a fault at one future message, which may be an operation or a reply.
type Fault struct {
	Message int // 1 for the next message that any node sends, 2 for the one after it, and so on
	Effect  Effect
	Ticks   int // how long a late message takes
}

// Routine keeps the request out of diagrams, which show the fault where it strikes.
func (Fault) Routine() bool { return true }

// send puts a message on the network, and applies the fault that is aimed at it, if any.
func (c *Cluster[Op, Reply]) send(from, to int, message any) {
	w := c.world
	if !w.Up(from) {
		return // The driver has crashed earlier in the same Tick.
	}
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

// At returns the event that gives a request to a node.
func At(tick, node int, request any) simulator.Event {
	return simulator.Event{At: tick, Kind: simulator.Request, Nodes: []int{node}, Request: request}
}

// Sweep returns many variations of a plan, each with one fault. Every effect strikes each of the plan's first
// messages in turn, and late messages arrive in each period up to maxDelay ticks later.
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

// RandomPlan is [simulator.RandomPlan] with additional faults. Some of them delay a message for so long that the
// work it belongs to has finished in the meantime.
func RandomPlan(seed uint64, nodes, ticks int, request func(*rand.Rand, int) simulator.Event) simulator.Plan {
	return simulator.RandomPlan(seed, nodes, ticks, func(random *rand.Rand, number int) simulator.Event {
		if random.IntN(4) > 0 {
			return request(random, number)
		}
		effect := []Effect{Delay, Duplicate}[random.IntN(2)]
		return At(0, 1+random.IntN(Count), Fault{1 + random.IntN(4), effect, 1 + random.IntN(60)})
	})
}

// Script returns a plan without drivers, in which the events happen one after the other.
func Script(seed uint64, events ...simulator.Event) simulator.Plan {
	events = slices.Clone(events)
	for i := range events {
		events[i].At = i + 1
	}
	return simulator.Plan{Seed: seed, Nodes: Count, Ticks: len(events), Events: events}
}

// Echoes returns a script for each moment of a story. At that moment, all earlier operations arrive again, first
// from the newest to the oldest, and then the other way round.
func Echoes(story []simulator.Event) (plans []simulator.Plan) {
	for moment := 1; moment <= len(story); moment++ {
		past := story[:moment]
		reversed := slices.Clone(past)
		slices.Reverse(reversed)
		plans = append(plans, Script(0, slices.Concat(past, reversed, past[1:], story[moment:])...))
	}
	return plans
}
