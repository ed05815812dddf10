// Step 18 moves a shard while a client is retrying a write to it, and crashes the mover halfway
// through the move.
package main

import (
	"fmt"
	"log"

	"github.com/prakashpandey/vegadb/learn/18-shards/grader"
	"github.com/prakashpandey/vegadb/learn/groups"
	"github.com/prakashpandey/vegadb/learn/hang"
	"github.com/prakashpandey/vegadb/learn/simulator"
)

func main() {
	hang.Watch()
	log.SetFlags(0)
	plan := simulator.Plan{Nodes: grader.Ana, Ticks: 40, Calm: 100, Events: []simulator.Event{
		groups.At(1, 1, groups.Fault{Message: 2, Effect: groups.Lose}), // the reply to the Append
		groups.At(1, grader.Ana, grader.ClientRequest{Key: "a", Text: "<milk>"}),
		groups.At(5, grader.Mover1, grader.MoveRequest{Shard: 0, To: 2}),
		{At: 11, Kind: simulator.Crash, Nodes: []int{grader.Mover1}},
		{At: 13, Kind: simulator.Restart, Nodes: []int{grader.Mover1}},
	}}
	var judge *grader.Judge
	result := simulator.Run(plan, func(w *simulator.World) simulator.System {
		judge = grader.Student().NewJudge(w)
		return judge.System()
	})

	fmt.Println("Ana appends <milk> to a, but the reply is lost. The key's shard moves, and the mover crashes.")
	if err := groups.Show(result, judge.Events, "shards.html", "A shard moves while a client retries"); err != nil {
		log.Fatal(err)
	}
}
