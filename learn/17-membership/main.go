// Step 17 runs five of your nodes in the simulator, changes the voters from {1,2,3} to {3,4,5}, and
// draws a diagram of what happens.
package main

import (
	"flag"
	"fmt"
	"log"

	"github.com/prakashpandey/vegadb/learn/13-raft-store/store"
	"github.com/prakashpandey/vegadb/learn/16-raft-snapshots/snapshots"
	"github.com/prakashpandey/vegadb/learn/17-membership/membership"
	"github.com/prakashpandey/vegadb/learn/hang"
	"github.com/prakashpandey/vegadb/learn/raft"
	"github.com/prakashpandey/vegadb/learn/raftgrader"
)

func parts() raft.Parts {
	all := store.Parts()
	all.Snapshots = snapshots.New
	all.Membership = membership.New
	return all
}

func main() {
	hang.Watch()
	log.SetFlags(0)
	seed := flag.Uint64("seed", 1, "random seed; each seed produces a different run")
	flag.Parse()

	result := raftgrader.Demonstrate(parts(), *seed)
	fmt.Print(result.Story(200))
	title := "The voters change from {1,2,3} to {3,4,5}"
	if result.Rule != "" {
		title = result.Rule
		fmt.Println("Broken rule:", result.Rule, result.Detail)
	}
	address, err := result.Save("learn/17-membership/run.html", title)
	if err != nil {
		log.Fatalf("run this command from the root of the repository: %v", err)
	}
	fmt.Println("Diagram:", address)
}
