// Step 3 serves a table on a TCP port until you press Ctrl-C.
package main

import (
	"flag"
	"log"

	"github.com/prakashpandey/vegadb/learn/02-table/table"
	"github.com/prakashpandey/vegadb/learn/03-server/server"
)

func main() {
	log.SetFlags(0)
	address := flag.String("addr", "127.0.0.1:7101", "the address to listen on")
	flag.Parse()
	log.Fatal(server.ListenAndServe(*address, table.New()))
}
