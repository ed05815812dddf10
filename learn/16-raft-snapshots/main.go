// Step 16 runs three of your nodes in the simulator. One of them falls behind, catches up from a snapshot, and
// restarts.
package main

import (
	"fmt"
	"log"

	"github.com/prakashpandey/vegadb/learn/13-raft-store/store"
	"github.com/prakashpandey/vegadb/learn/16-raft-snapshots/snapshots"
	"github.com/prakashpandey/vegadb/learn/hang"
	"github.com/prakashpandey/vegadb/learn/raft"
	"github.com/prakashpandey/vegadb/learn/raftgrader"
)

func parts() raft.Parts {
	all := store.Parts()
	all.Snapshots = snapshots.New
	return all
}

func main() {
	hang.Watch()
	log.SetFlags(0)

	result := raftgrader.Demonstrate(parts(), 1)
	fmt.Print(result.Story(200))
	title := "A follower catches up from a snapshot"
	if result.Rule != "" {
		title = result.Rule
		fmt.Println("Broken rule:", result.Rule, result.Detail)
	}
	address, err := result.Save("learn/16-raft-snapshots/run.html", title)
	if err != nil {
		log.Fatalf("run this command from the root of the repository: %v", err)
	}
	fmt.Println("Diagram:", address)
}
