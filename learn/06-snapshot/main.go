// Step 6 recovers a store, performs 250 writes to the same ten keys, and then exits as if it had
// crashed. Run it more than once.
package main

import (
	"flag"
	"fmt"
	"log"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/06-snapshot/snapshot"
)

func main() {
	log.SetFlags(0)
	dir := flag.String("dir", "vega-data-learn/06", "the directory for the snapshot and the log")
	every := flag.Uint64("every", 100, "the number of writes between snapshots")
	flag.Parse()

	store, err := snapshot.Open(vfs.OS(), *dir, *every)
	if err != nil {
		log.Fatal(err)
	}
	value := strings.Repeat("x", 3000)
	for i := range 250 {
		reply := store.Do(protocol.Request{Op: protocol.Put, Key: fmt.Sprint("key", i%10), Value: value})
		if !reply.Executed() {
			log.Fatal(reply)
		}
	}
	log.Println("finished 250 writes; exiting without Close, as in a crash")
}
