// Step 8 starts three servers in one process and spreads keys across them. It then stops one server
// to show which keys remain available.
package main

import (
	"fmt"
	"log"
	"net"
	"time"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/02-table/table"
	"github.com/prakashpandey/vegadb/learn/03-server/server"
	"github.com/prakashpandey/vegadb/learn/04-client/client"
	"github.com/prakashpandey/vegadb/learn/07-ring/placement"
	"github.com/prakashpandey/vegadb/learn/08-routing/router"
)

// node is a server from step 3, listening on a port chosen by the operating system.
type node struct {
	table    *table.Table
	listener net.Listener
	ended    chan error
}

func startNode() *node {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	n := &node{table: table.New(), listener: listener, ended: make(chan error)}
	go func() { n.ended <- server.Serve(listener, n.table) }()
	return n
}

func (n *node) stop() {
	n.listener.Close()
	if err := <-n.ended; err != nil {
		log.Fatal(err)
	}
}

func main() {
	log.SetFlags(0)
	names := []string{"A", "B", "C"}
	nodes := map[string]*node{"A": startNode(), "B": startNode(), "C": startNode()}
	m, err := placement.New(names, 64, 1)
	if err != nil {
		log.Fatal(err)
	}
	connect := func(name string) protocol.Store {
		return client.New(nodes[name].listener.Addr().String(), 10*time.Second)
	}
	r := router.New(m, connect, 100*time.Millisecond)

	keys := []string{"apple", "banana", "cherry", "grape", "lemon", "mango"}
	for _, key := range keys {
		if reply := r.Do(protocol.Request{Op: protocol.Put, Key: key, Value: "ripe"}); !reply.Executed() {
			log.Fatal(reply)
		}
	}
	for _, name := range names {
		fmt.Println("node", name, "has", nodes[name].table.Copy())
	}

	fmt.Println("node B stops")
	nodes["B"].stop()
	for _, key := range keys {
		reply := r.Do(protocol.Request{Op: protocol.Get, Key: key})
		fmt.Printf("%-6s  available: %v\n", key, reply.Executed())
	}
}
