// Step 9 is the complete store. With -node, it runs one node of a cluster. Without -node, it acts
// as a client of that cluster.
package main

import (
	"flag"
	"fmt"
	"log"
	"path/filepath"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/03-server/server"
	"github.com/prakashpandey/vegadb/learn/04-client/client"
	"github.com/prakashpandey/vegadb/learn/08-routing/router"
	"github.com/prakashpandey/vegadb/learn/09-cluster/cluster"
)

func main() {
	log.SetFlags(0)
	list := flag.String("nodes", "127.0.0.1:7101,127.0.0.1:7201,127.0.0.1:7301", "the addresses of all nodes")
	number := flag.Int("node", 0, "run as this node from -nodes, counting from 1")
	dir := flag.String("dir", "vega-data-learn/09", "the directory in which each node creates its data directory")
	flag.Parse()

	nodes := strings.Split(*list, ",")
	layout, err := cluster.NewLayout(nodes)
	if err != nil {
		log.Fatal(err)
	}
	switch {
	case *number == 0:
		runClient(layout, flag.Args())
	case *number >= 1 && *number <= len(nodes):
		runNode(layout, nodes[*number-1], filepath.Join(*dir, fmt.Sprint("node-", *number)))
	default:
		log.Fatalf("-node must be between 1 and %d", len(nodes))
	}
}

// runNode serves requests until the process is killed.
func runNode(layout *cluster.Layout, address, dir string) {
	node, err := cluster.Open(layout, address, dir)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(server.ListenAndServe(address, node))
}

// runClient executes one request.
func runClient(layout *cluster.Layout, words []string) {
	request, err := protocol.ParseRequest(words)
	if err != nil {
		log.Fatalf("%v; or start a node with -node 1", err)
	}
	connect := func(node string) protocol.Store { return client.New(node, 3*time.Second) }
	reply := router.New(layout.Placement, connect, 5*time.Second).Do(request) // allows for a few elections
	if !reply.Executed() {
		log.Fatal(reply)
	}
	fmt.Println(reply)
}
