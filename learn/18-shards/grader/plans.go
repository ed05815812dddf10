package grader

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/prakashpandey/vegadb/learn/18-shards/shards"
	"github.com/prakashpandey/vegadb/learn/groups"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file defines the plans on which a solution is graded. A plan is a schedule of requests and
// faults for one simulator run. The plans come in three parts, which test the groups, the movers
// and the clients.

// calm is the number of fault-free ticks at the end of a run, within which all work must finish. It
// leaves enough time for drivers that send only on every third Tick.
const calm = 150 * groups.Period

// Grade returns the first run in which the solution breaks a rule, or nil if there is none. Each of
// the three parts consists of scripted runs, followed by the given number of random runs, and by
// endurance runs up to the length longest.
func Grade(s Solution, seeds, longest int) *simulator.Result {
	return simulator.Find(slices.Concat(parts(seeds, longest)...), s.Build)
}

// parts returns the plans of each part.
func parts(seeds, longest int) [][]simulator.Plan {
	group := groupPlans(seeds)
	mover := moverPlans(seeds)
	client := clientPlans(seeds)
	for _, length := range simulator.Lengths(longest) {
		group = append(group, groupEndurance(length)...)
		mover = append(mover, moverEndurance(length)...)
		client = append(client, clientEndurance(length)...)
	}
	return [][]simulator.Plan{group, mover, client}
}

// sameText gives all Appends in a shard the same text. Different shards get different texts, so that
// the judge can still search a group's memory for the data of one shard.
func sameText(request any) any {
	text := func(key string) string { return []string{"<x>", "<y>", "<z>"}[shards.ShardOf(key)] }
	switch r := request.(type) {
	case shards.Op:
		if r.Kind == shards.Append {
			r.Value = text(r.Key)
		}
		return r
	case ClientRequest:
		if r.Text != "" {
			r.Text = text(r.Key)
		}
		return r
	}
	return request
}

// withSameTexts applies sameText to every second plan.
func withSameTexts(plans []simulator.Plan) []simulator.Plan {
	for i := 1; i < len(plans); i += 2 {
		plans[i] = plans[i].Rewrite(sameText)
	}
	return plans
}

// uniqueText returns a text to append that is distinct for each number.
func uniqueText(number int) string { return fmt.Sprintf("<%d>", number) }

// groupPlans returns the plans of the first part, which send scripted operations directly to the
// groups.
func groupPlans(seeds int) []simulator.Plan {
	get := func(group int, key string) simulator.Event {
		return groups.At(0, group, shards.Op{Kind: shards.Get, Key: key, Client: 3, Seq: 1})
	}
	add := func(group int, key string, seq int) simulator.Event {
		return groups.At(0, group,
			shards.Op{Kind: shards.Append, Key: key, Value: uniqueText(seq), Client: 1, Seq: seq})
	}
	step := func(group int, kind shards.Kind, move int) simulator.Event {
		return groups.At(0, group, shards.Op{Kind: kind, Move: move})
	}
	// Shard 0 moves to group 2, back to group 1, and on to group 3. Clients try both groups along
	// the way.
	//
	// The first argument is always the receiving group. For example, add(2, "a", 4) sends group 2
	// an Append with sequence number 4, and step(1, shards.Freeze, 3) would send group 1 the Freeze
	// of move 3. Keys "a" and "d" are in shard 0, and "b" is in shard 1.
	story := []simulator.Event{
		get(1, "a"), add(1, "a", 1), add(1, "b", 2), add(1, "d", 3), add(2, "a", 4),
		step(1, shards.Freeze, 1), add(1, "a", 4), step(2, shards.Install, 1), add(2, "a", 4), step(1, shards.Drop, 1),
		step(2, shards.Freeze, 3), add(1, "a", 5), step(1, shards.Install, 3), step(2, shards.Drop, 3), add(1, "a", 5),
		step(1, shards.Freeze, 5), add(1, "b", 6), step(3, shards.Install, 5), step(1, shards.Drop, 5),
	}
	plans := []simulator.Plan{groups.Script(0, story...)}
	plans = append(plans, groups.Echoes(story)...)
	plans = append(plans, plans[0].Rewrite(sameText))
	var random []simulator.Plan
	for seed := range uint64(seeds) {
		random = append(random, randomScript(seed+1))
	}
	return append(plans, withSameTexts(random)...)
}

// randomScript returns a plan that mixes moves, operations from two clients, and duplicates of
// earlier operations.
func randomScript(seed uint64) simulator.Plan {
	random := rand.New(rand.NewPCG(seed, 0))
	var events, pendingSteps []simulator.Event
	owners := initialOwners
	for number := 1; number <= 80; number++ {
		key := keys[random.IntN(len(keys))]
		shard := shards.ShardOf(key)
		switch choice := random.IntN(10); {
		case choice < 3 && len(events) > 0:
			events = append(events, events[random.IntN(len(events))])
		case choice < 6:
			op := shards.Op{Kind: shards.Get, Key: key, Client: 1 + random.IntN(2), Seq: number}
			if random.IntN(4) > 0 {
				op.Kind = shards.Append
				op.Value = uniqueText(number)
			}
			events = append(events, groups.At(0, 1+random.IntN(groups.Count), op), groups.At(0, owners[shard], op))
		case len(pendingSteps) > 0:
			events = append(events, pendingSteps[0])
			pendingSteps = pendingSteps[1:]
		default:
			from := owners[shard]
			// Start a move to a random group other than the current owner.
			owners[shard] = 1 + (from+random.IntN(groups.Count-1))%groups.Count
			events = append(events, groups.At(0, from, shards.Op{Kind: shards.Freeze, Shard: shard, Move: number}))
			pendingSteps = []simulator.Event{
				groups.At(0, owners[shard], shards.Op{Kind: shards.Install, Shard: shard, Move: number}),
				groups.At(0, from, shards.Op{Kind: shards.Drop, Shard: shard, Move: number}),
			}
		}
	}
	return groups.Script(seed, events...)
}

var allEffects = []groups.Effect{groups.Lose, groups.Crash, groups.Delay, groups.Duplicate}

// moverPlans returns the plans of the second part, in which one or two movers transfer shards while
// their messages are subjected to faults.
func moverPlans(seeds int) []simulator.Plan {
	write := func(tick, group, seq int) simulator.Event {
		return groups.At(tick, group,
			shards.Op{Kind: shards.Append, Key: "a", Value: uniqueText(seq), Client: 9, Seq: seq})
	}
	// Shard 0 moves to group 2 and back, and then the empty shard 2 moves. The mover must ignore
	// two of the requests: the one at tick 1, because group 1 already owns shard 0, and the one at
	// tick 5, because a move is in progress. The arguments of groups.At are the tick, the node and
	// the request.
	alone := simulator.Plan{Nodes: Mover1, Ticks: 60, Calm: calm, Events: []simulator.Event{
		write(1, 1, 1),
		groups.At(1, Mover1, MoveRequest{0, 1}),
		groups.At(2, Mover1, MoveRequest{0, 2}),
		groups.At(5, Mover1, MoveRequest{1, 3}),
		write(16, 2, 2),
		groups.At(17, Mover1, MoveRequest{0, 1}),
		groups.At(35, Mover1, MoveRequest{2, 3}),
	}}
	together := alone
	// Nodes is the highest node number in the run, so this adds the second mover.
	together.Nodes = Mover2
	return slices.Concat(
		[]simulator.Plan{alone},
		// Repeat the plan with one fault at each of its first 18 messages, using delays of up to 24
		// ticks.
		groups.Sweep(alone, 18, 24, allEffects...),
		groups.Sweep(together, 14, 24, groups.Crash, groups.Delay),
		overtakingPlans(),
		moverEchoes(),
		randomPlans(seeds, func(random *rand.Rand, _ int) simulator.Event { return randomMove(random) }),
	)
}

// overtakingPlans returns plans in which one mover completes a move and starts the next one just
// before the other mover receives a late reply. The other mover has not had a Tick in between, so
// it still thinks that the first move is in progress.
func overtakingPlans() (plans []simulator.Plan) {
	for _, next := range []MoveRequest{{0, 1}, {1, 2}} {
		for message := 1; message <= 12; message++ {
			plans = append(plans, simulator.Plan{Nodes: Mover2, Ticks: 20, Calm: calm, Events: []simulator.Event{
				groups.At(1, 1, groups.Fault{Message: message, Effect: groups.Delay, Ticks: groups.Period - 1}),
				groups.At(2, Mover1, MoveRequest{0, 2}),
				groups.At(4*groups.Period, Mover2, next),
			}})
		}
	}
	return plans
}

// clientPlans returns the plans of the third part, in which the clients Ana and Ben send requests
// while shards move.
func clientPlans(seeds int) []simulator.Plan {
	// Ana and Ben use the same key while its shard moves.
	busy := simulator.Plan{Nodes: Ben, Ticks: 50, Calm: calm, Events: []simulator.Event{
		groups.At(1, Ana, ClientRequest{Key: "a"}),
		groups.At(4, Ana, ClientRequest{"a", uniqueText(1)}),
		groups.At(7, Ben, ClientRequest{"a", uniqueText(2)}),
		groups.At(10, Ana, ClientRequest{Key: "a"}),
		groups.At(11, Mover1, MoveRequest{0, 2}),
		groups.At(13, Ana, ClientRequest{"a", uniqueText(3)}),
		groups.At(13, Ben, ClientRequest{Key: "a"}),
		groups.At(25, Ana, ClientRequest{"c", uniqueText(4)}),
	}}
	// A move is stuck because its destination is down. The source's other shard must stay
	// available.
	stuck := simulator.Plan{Nodes: Ana, Ticks: 60, Calm: calm, Fixed: true, Events: []simulator.Event{
		{At: 1, Kind: simulator.Crash, Nodes: []int{3}},
		groups.At(2, Mover1, MoveRequest{0, 3}),
		groups.At(10, Ana, ClientRequest{"b", uniqueText(1)}),
		groups.At(59, Ana, deadline{}),
	}}
	// Ana is idle during a move, so any configuration that she has cached is out of date afterwards.
	idle := simulator.Plan{Nodes: Ana, Ticks: 110, Calm: calm, Events: []simulator.Event{
		groups.At(1, Ana, ClientRequest{"a", uniqueText(1)}),
		groups.At(2, Mover1, MoveRequest{0, 2}),
		groups.At(50, Ana, ClientRequest{"a", uniqueText(2)}),
	}}
	// Ana is isolated during a move. Then the old owner goes down, so she never receives a WrongGroup from it.
	silent := simulator.Plan{Nodes: Ana, Ticks: 110, Calm: calm, Fixed: true, Events: []simulator.Event{
		{At: 1, Kind: simulator.Cut, Nodes: []int{Ana}},
		groups.At(1, Ana, ClientRequest{"a", uniqueText(1)}),
		groups.At(2, Mover1, MoveRequest{0, 2}),
		{At: 60, Kind: simulator.Crash, Nodes: []int{1}},
		{At: 61, Kind: simulator.Heal},
		groups.At(109, Ana, deadline{}),
	}}
	return slices.Concat(
		[]simulator.Plan{busy, stuck, idle, silent},
		groups.Sweep(busy, 24, 18, allEffects...),
		clientEchoes(),
		randomPlans(seeds, func(random *rand.Rand, number int) simulator.Event {
			if random.IntN(3) == 0 {
				return randomMove(random)
			}
			r := ClientRequest{Key: keys[random.IntN(len(keys))]}
			if random.IntN(3) > 0 {
				r.Text = uniqueText(number)
			}
			return groups.At(0, Ana+random.IntN(2), r)
		}),
	)
}

func randomMove(random *rand.Rand) simulator.Event {
	mover := []int{Mover1, Mover2}[random.IntN(2)]
	return groups.At(0, mover, MoveRequest{random.IntN(shards.Count), 1 + random.IntN(groups.Count)})
}

func randomPlans(seeds int, request func(*rand.Rand, int) simulator.Event) (plans []simulator.Plan) {
	for seed := range uint64(seeds) {
		plan := groups.RandomPlan(seed+1, Mover2, 200, request)
		plan.Calm = calm
		plans = append(plans, plan)
	}
	return withSameTexts(plans)
}
