package vegadb_test

import (
	"context"
	"fmt"
	"log"

	"github.com/prakashpandey/vegadb"
)

// This example starts a node that keeps its data in memory and listens on a free port. Any Redis
// client can connect to node.Addr().
func ExampleStart() {
	cfg := vegadb.DefaultConfig()
	cfg.InMemory = true
	cfg.Addr = "127.0.0.1:0"
	cfg.AdminAddr = "" // disable the admin HTTP API
	node, err := vegadb.Start(cfg)
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close(context.Background())

	fmt.Println("ready:", node.State().Ready)
	// Output: ready: true
}

// This example starts a three-node cluster that uses free ports and a temporary directory. A client
// can reach every key through any of the addresses in cluster.Addrs().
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
