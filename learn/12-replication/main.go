// Step 12 runs three of your nodes in the simulator, isolates their leader, and draws a diagram of
// what happens.
package main

import (
	"flag"
	"fmt"
	"log"

	"github.com/prakashpandey/vegadb/learn/11-election/election"
	"github.com/prakashpandey/vegadb/learn/12-replication/replication"
	"github.com/prakashpandey/vegadb/learn/hang"
	"github.com/prakashpandey/vegadb/learn/raft"
	"github.com/prakashpandey/vegadb/learn/raftgrader"
)

func parts() raft.Parts {
	return raft.Parts{Election: election.New, Replication: replication.New}
}

func main() {
	hang.Watch()
	log.SetFlags(0)
	seed := flag.Uint64("seed", 1, "random seed; each seed produces a different run")
	flag.Parse()

	result := raftgrader.Demonstrate(parts(), *seed)
	fmt.Print(result.Story(200))
	title := "The leader is isolated and then reconnects"
	if result.Rule != "" {
		title = result.Rule
		fmt.Println("Broken rule:", result.Rule, result.Detail)
	}
	address, err := result.Save("learn/12-replication/run.html", title)
	if err != nil {
		log.Fatalf("run this command from the root of the repository: %v", err)
	}
	fmt.Println("Diagram:", address)
}
