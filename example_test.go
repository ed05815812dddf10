package vegadb_test

import (
	"context"
	"fmt"
	"log"

	"github.com/prakashpandey/vegadb"
)

// This node keeps its data in memory, and listens on a free port. Connect any Redis client to node.Addr().
func ExampleStart() {
	cfg := vegadb.DefaultConfig()
	cfg.InMemory = true
	cfg.Addr = "127.0.0.1:0"
	cfg.AdminAddr = "" // no HTTP
	node, err := vegadb.Start(cfg)
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close(context.Background())

	fmt.Println("ready:", node.State().Ready)
	// Output: ready: true
}

// These three nodes use free ports and a temporary directory. Each address in cluster.Addrs() serves all keys.
func ExampleStartDevCluster() {
	ctx := context.Background()
	cluster, err := vegadb.StartDevCluster(ctx, 3, vegadb.DevConfig{})
	if err != nil {
		log.Fatal(err)
	}
	defer cluster.Close(ctx)

	fmt.Println("running nodes:", len(cluster.Addrs()))
	// Output: running nodes: 3
}
