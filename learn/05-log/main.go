// Step 5 adds a log to the server from step 3. However you stop the server, the data is still there
// when you restart it.
package main

import (
	"flag"
	"log"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/learn/02-table/table"
	"github.com/prakashpandey/vegadb/learn/03-server/server"
	"github.com/prakashpandey/vegadb/learn/05-log/durable"
)

func main() {
	log.SetFlags(0)
	address := flag.String("addr", "127.0.0.1:7101", "the address to listen on")
	dir := flag.String("dir", "vega-data-learn/05", "the directory for the log")
	flag.Parse()

	store, err := durable.Open(vfs.OS(), *dir, table.New(), 0)
	if err != nil {
		log.Fatal(err)
	}
	log.Println("writes replayed from the log:", store.Index())
	// The program never closes the store. Every exit is therefore a crash, and every startup
	// exercises recovery.
	log.Fatal(server.ListenAndServe(*address, store))
}
