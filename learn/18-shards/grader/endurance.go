package grader

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/prakashpandey/vegadb/learn/18-shards/shards"
	"github.com/prakashpandey/vegadb/learn/groups"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

// This file defines the plans with long outages and long histories. The functions that take a
// length return only the plans that are fast enough at that length.

type outage = groups.Outage[shards.Op]

// losing returns an outage that loses every operation of one kind.
func losing(kind shards.Kind) outage {
	name := [...]string{
		shards.Get: "Get", shards.Append: "Append",
		shards.Freeze: "Freeze", shards.Install: "Install", shards.Drop: "Drop",
	}[kind]
	return outage{Text: "every " + name, Loses: func(_, _ int, op shards.Op) bool { return op.Kind == kind }}
}

var movePhases = []outage{losing(shards.Freeze), losing(shards.Install), losing(shards.Drop)}

// appendOp returns an Append whose text depends only on the key's shard.
func appendOp(key string, client, seq int) any {
	return sameText(shards.Op{Kind: shards.Append, Key: key, Client: client, Seq: seq})
}

// wholeMove returns the three operations of a move.
func wholeMove(number, shard, from, to int) []simulator.Event {
	return []simulator.Event{
		groups.At(0, from, shards.Op{Kind: shards.Freeze, Shard: shard, Move: number}),
		groups.At(0, to, shards.Op{Kind: shards.Install, Shard: shard, Move: number}),
		groups.At(0, from, shards.Op{Kind: shards.Drop, Shard: shard, Move: number}),
	}
}

// groupEndurance returns scripts in which a group must remember a session, a frozen shard or an old
// move throughout a long history.
func groupEndurance(length int) []simulator.Plan {
	writes := func(group int) []simulator.Event {
		return []simulator.Event{groups.At(0, group, appendOp("a", 1, 1)), groups.At(0, group, appendOp("d", 2, 1))}
	}
	away := wholeMove(1, 0, 1, 2)
	// Each round has a key of its own, because a single value would grow too long. The client IDs
	// stay clear of the probes' IDs.
	crowd := simulator.Workload{
		Text: "a new client and client 2 append to shard 0 in every tick",
		Round: func(round int, request func(int, any)) {
			key := "a" + strconv.Itoa(round)
			request(1, appendOp(key, 10_000+round, 1))
			request(1, appendOp(key, 2, 1+round))
		},
	}
	// The sessions must survive both the history and a move.
	plans := []simulator.Plan{groups.History(writes(1), crowd, length, writes(1))}
	if length <= simulator.Longer {
		plans[0] = groups.History(writes(1), crowd, length, slices.Concat(writes(1), away, writes(2)))
	}

	pressure := simulator.Repeat("Freeze and a rejected Append are retried in every tick", 1,
		away[0].Request, appendOp("a", 1, 2), appendOp("b", 3, 1))
	plans = append(plans, groups.History(append(writes(1), away[0]), pressure, length, away))
	if length > simulator.Longer {
		return plans
	}

	// Shard 0 moves away and back, and then one of the shards keeps moving. The operations of the
	// first two moves must still be recognized as late.
	early := slices.Concat(writes(1), away, wholeMove(2, 0, 2, 1))
	for shard := range 2 {
		shuttle := simulator.Workload{
			Text: fmt.Sprintf("shard %d moves to group 2 and back in every tick", shard),
			Round: func(round int, request func(int, any)) {
				for _, e := range append(wholeMove(2*round+1, shard, 1, 2), wholeMove(2*round+2, shard, 2, 1)...) {
					request(e.Nodes[0], e.Request)
				}
			},
		}
		plans = append(plans, groups.History(early, shuttle, length/2, early))
	}
	return plans
}

// moverEndurance returns plans in which a mover waits a long time for each of its replies, or
// carries out many moves.
func moverEndurance(length int) (plans []simulator.Plan) {
	plan := simulator.Plan{Nodes: Mover1, Ticks: 2, Events: []simulator.Event{
		groups.At(1, 1, appendOp("a", 9, 1)), groups.At(2, Mover1, MoveRequest{0, 2}),
	}}
	for _, phase := range movePhases {
		// Even a move that has been stuck for this long must not be replaced.
		stalled := phase.During(plan, length)
		stalled.Events = append(stalled.Events, groups.At(stalled.Ticks, Mover1, MoveRequest{1, 3}))
		plans = append(plans, stalled)
	}
	if length > simulator.Long {
		return plans
	}
	const interval = 4 * groups.Period // enough for one move of a mover that does not wait
	shuttle := simulator.Workload{
		Text: "the mover is asked to move shard 0 back and forth",
		Round: func(round int, request func(int, any)) {
			if round%interval == 1 {
				request(Mover1, MoveRequest{0, 2 - round/interval%2})
			}
		},
	}
	events := []simulator.Event{shuttle.Event(1)}
	return append(plans, simulator.Plan{Nodes: Mover1, Ticks: length * interval, Calm: calm, Events: events})
}

// clientEndurance returns plans in which a client gets no reply or WrongGroup for a long time, or
// sends many requests.
func clientEndurance(length int) (plans []simulator.Plan) {
	// The shard moves while the client waits, so the old owner is of no use afterward.
	plan := func(r ClientRequest) simulator.Plan {
		return simulator.Plan{Nodes: Ana, Ticks: 30, Events: []simulator.Event{
			groups.At(1, 1, appendOp("a", 9, 1)), groups.At(2, Mover1, MoveRequest{0, 2}), groups.At(30, Ana, r),
		}}
	}
	write, read := plan(ClientRequest{"a", "<x>"}), plan(ClientRequest{Key: "a"})
	plans = append(plans,
		losing(shards.Append).During(write, length),
		losing(shards.Get).During(read, length),
		losing(shards.Install).During(write, length))
	if length > simulator.Longer {
		return plans
	}
	steady := simulator.Workload{
		Text: "Ana keeps appending the same text",
		Round: func(round int, request func(int, any)) {
			if round%groups.Period == 1 {
				request(Ana, ClientRequest{"a" + strconv.Itoa(round/30), "<x>"})
			}
		},
	}
	// A slow client builds up a queue, so the calm period grows with the history.
	ticks := length * groups.Period
	events := []simulator.Event{steady.Event(1)}
	history := simulator.Plan{Nodes: Ana, Ticks: ticks, Calm: calm + 5*ticks, Events: events}
	return append(plans, losing(shards.Install).During(read, length), history)
}

// moverEchoes returns plans in which the messages of two earlier moves arrive again during each
// phase of a third move, which repeats the first one.
func moverEchoes() (plans []simulator.Plan) {
	plan := simulator.Plan{Nodes: Mover1, Ticks: 150, Events: []simulator.Event{
		groups.At(1, 1, appendOp("a", 9, 1)),
		groups.At(2, Mover1, MoveRequest{0, 2}),
		groups.At(50, 2, appendOp("a", 9, 2)),
		groups.At(51, Mover1, MoveRequest{0, 1}),
		groups.At(100, Mover1, MoveRequest{0, 2}),
	}}
	for _, phase := range movePhases {
		// Each move changes the configuration at least twice, so the third one has at least number 5.
		third := outage{
			Text:  phase.Text + " of the third move",
			Loses: func(driver, group int, op shards.Op) bool { return op.Move >= 5 && phase.Loses(driver, group, op) },
		}
		plans = append(plans, third.WithEchoes(plan)...)
	}
	return plans
}

// clientEchoes returns plans in which the replies to a client's earlier requests arrive again while
// it waits for the reply to an identical request.
func clientEchoes() (plans []simulator.Plan) {
	write, read := ClientRequest{"a", "<x>"}, ClientRequest{Key: "a"}
	for _, last := range []ClientRequest{write, read} {
		plan := simulator.Plan{Nodes: Ana, Ticks: 80, Calm: calm, Events: []simulator.Event{
			groups.At(1, Ana, read), groups.At(1, Ana, write), groups.At(1, Ana, write),
			groups.At(50, Ana, last),
		}}
		for _, echo := range []groups.Echo{{}, {NewestFirst: true}} {
			variation := plan
			variation.Events = slices.Concat(plan.Events,
				[]simulator.Event{groups.Disturb(50, losing(last.kind())), groups.Disturb(70, echo)})
			plans = append(plans, variation)
		}
	}
	return plans
}
