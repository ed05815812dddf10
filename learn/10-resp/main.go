// Step 10 serves a table to Redis clients until you press Ctrl-C.
package main

import (
	"flag"
	"log"
	"net"

	"github.com/prakashpandey/vegadb/learn/02-table/table"
	"github.com/prakashpandey/vegadb/learn/10-resp/resp"
)

func main() {
	log.SetFlags(0)
	address := flag.String("addr", "127.0.0.1:7101", "the address to listen on")
	flag.Parse()
	listener, err := net.Listen("tcp", *address)
	if err != nil {
		log.Fatal(err)
	}
	log.Println("listening on", listener.Addr())
	log.Fatal(resp.Serve(listener, table.New()))
}
