// Step 2 uses a table, first from a single goroutine and then from eight goroutines concurrently.
package main

import (
	"fmt"
	"sync"

	"github.com/prakashpandey/vegadb/learn/01-protocol/protocol"
	"github.com/prakashpandey/vegadb/learn/02-table/table"
)

func main() {
	t := table.New()
	for _, request := range []protocol.Request{
		{Op: protocol.Put, Key: "sky", Value: "blue"},
		{Op: protocol.Get, Key: "sky"},
		{Op: protocol.Delete, Key: "sky"},
		{Op: protocol.Get, Key: "sky"},
	} {
		fmt.Printf("%v -> %v\n", request, t.Do(request))
	}

	var writers sync.WaitGroup
	for writer := range 8 {
		writers.Go(func() {
			for i := range 10_000 {
				t.Do(protocol.Request{Op: protocol.Put, Key: fmt.Sprint(writer, "/", i)})
			}
		})
	}
	writers.Wait()
	fmt.Println("8 goroutines put 10000 keys each; keys in the table:", len(t.Copy()))
}
