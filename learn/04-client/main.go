// Step 4 sends one request to a server and prints the reply.
package main

import (
	"flag"
	"fmt"
	"log"
	"time"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/04-client/client"
)

func main() {
	log.SetFlags(0)
	address := flag.String("addr", "127.0.0.1:7101", "the address of the server")
	timeout := flag.Duration("timeout", 10*time.Second, "how long to wait for the reply")
	flag.Parse()
	request, err := protocol.ParseRequest(flag.Args())
	if err != nil {
		log.Fatal(err)
	}

	c := client.New(*address, *timeout)
	reply := c.Do(request)
	c.Close()
	if !reply.Executed() {
		log.Fatal(reply)
	}
	fmt.Println(reply)
}
