package simulator

import (
	"math/rand/v2"
	"slices"
)

// Kind is the kind of an event.
type Kind int

// The kinds of events.
const (
	Crash      Kind = iota // the nodes stop, and lose their memory
	Restart                // the nodes start again, if they have crashed
	Cut                    // the nodes can reach only each other; replaces an earlier cut
	Heal                   // the cut ends
	Unreliable             // the network starts to lose, delay, reorder and duplicate messages
	Reliable               // the network stops doing so
	Request                // the nodes get a request, unless they have crashed
)

// Leader can be used as a node of an event. It stands for the running node that most recently became a leader.
const Leader = -1

// Event is something that happens to the system from outside.
type Event struct {
	At      int // the tick, from 1
	Kind    Kind
	Nodes   []int
	Request any
}

// Plan determines a run.
type Plan struct {
	Seed   uint64 // for the network, and for World.Rand
	Nodes  int
	Ticks  int     // how long the events last
	Calm   int     // how many ticks follow, with all nodes running and a perfect network
	Events []Event // in the order of their ticks
	Fixed  bool    // do not shrink it, because it tells a story or its checks need all its events
}

// RandomPlan returns a plan with random faults. Unless request is nil, the plan also has requests: request
// returns the nodes and the content of the one with the given number.
func RandomPlan(seed uint64, nodes, ticks int, request func(random *rand.Rand, number int) Event) Plan {
	random := rand.New(rand.NewPCG(seed, 0))
	plan := Plan{Seed: seed, Nodes: nodes, Ticks: ticks}
	add := func(at int, kind Kind, nodes ...int) {
		if at <= ticks {
			plan.Events = append(plan.Events, Event{At: at, Kind: kind, Nodes: nodes})
		}
	}
	anyNode := func() int { return 1 + random.IntN(nodes) }
	if random.IntN(4) > 0 {
		add(1, Unreliable)
	}
	// Some bugs need many faults in a row, and others need time to make progress between them.
	gap := 8 << random.IntN(4)
	for at := 1 + random.IntN(gap); at <= ticks; at += 1 + random.IntN(gap) {
		switch random.IntN(8) {
		case 0, 1:
			node := anyNode()
			add(at, Crash, node)
			add(at+1+random.IntN(gap), Restart, node)
		case 2:
			add(at, Crash, Leader)
			add(at+1+random.IntN(gap), Restart, allNodes(nodes)...)
		case 3:
			add(at, Cut, Leader)
		case 4:
			add(at, Cut, Leader, anyNode())
		case 5:
			add(at, Cut, anyNode())
		default:
			add(at, Heal)
		}
	}
	for at, number := 1, 1; request != nil && at <= ticks; number++ {
		event := request(random, number)
		event.At = at
		event.Kind = Request
		plan.Events = append(plan.Events, event)
		at += random.IntN(12)
	}
	slices.SortStableFunc(plan.Events, func(a, b Event) int { return a.At - b.At })
	return plan
}

func allNodes(count int) (nodes []int) {
	for node := 1; node <= count; node++ {
		nodes = append(nodes, node)
	}
	return nodes
}
