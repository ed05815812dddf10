package simulator

import (
	"math/rand/v2"
	"slices"
)

// Kind identifies the type of an event.
type Kind int

// The event kinds.
const (
	Crash      Kind = iota // the nodes stop and lose their in-memory state
	Restart                // the nodes restart if they have crashed
	Cut                    // partitions the nodes from all others, replacing any earlier partition
	Heal                   // removes the network partition
	Unreliable             // the network starts to lose, delay, reorder and duplicate messages
	Reliable               // the network becomes reliable again
	Request                // the nodes receive a request, unless they have crashed
	Work                   // starts the Workload in Event.Request
	Disturb                // passes Event.Request, a network fault that the System implements, to node 0
)

// Leader can be used in place of a node ID in Event.Nodes. It refers to the running node that most
// recently became a leader.
const Leader = -1

// Event is an external input to the system: a fault, the end of a fault, or a request.
type Event struct {
	At      int // the tick, starting at 1
	Kind    Kind
	Nodes   []int
	Request any
}

// Plan describes one run completely. The run consists of Ticks ticks in which the events happen,
// followed by a calm period in which all nodes are running and the network is reliable.
type Plan struct {
	Seed   uint64 // seeds the network's faults and World.Rand
	Nodes  int
	Ticks  int     // the length of the period in which events happen
	Calm   int     // the length of the calm period
	Events []Event // sorted by tick
	// Fixed prevents shrinking. Set it if the plan illustrates a specific scenario or if its checks
	// depend on all its events.
	Fixed bool
}

// RandomPlan returns a plan with random faults. If request is not nil, the plan also contains
// requests at random times. RandomPlan calls request with the sequence number of each one to obtain
// its target nodes and its content.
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
	// Vary the spacing of the faults, because some bugs need many faults in quick succession, while
	// others need time for the system to make progress between them.
	// The maximum gap is 8, 16, 32 or 64 ticks.
	gap := 8 << random.IntN(4)
	for at := 1 + random.IntN(gap); at <= ticks; at += 1 + random.IntN(gap) {
		switch random.IntN(8) {
		case 0, 1:
			node := anyNode()
			add(at, Crash, node)
			add(at+1+random.IntN(gap), Restart, node)
		case 2:
			add(at, Crash, Leader)
			// The leader is not known until the plan runs, so restart all nodes. Running nodes are
			// unaffected.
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
