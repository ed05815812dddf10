package vegadb_test

import (
	"errors"
	"fmt"
	"runtime/debug"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

func TestMemoryBudget_LimitsAnEmbeddedNodeAndLeavesTheRuntimeAlone(t *testing.T) {
	if got := vegadbtest.Start(t).Facts().Memory.LimitBytes; got != 0 {
		t.Errorf("a node without a budget has a memory limit of %d bytes, want none", got)
	}

	before := debug.SetMemoryLimit(-1)
	node := vegadbtest.Start(t, func(c *vegadb.Config) { c.MemoryBudget = 256 << 20 })
	db, err := client.Open(t.Context(), client.Options{Addresses: []string{node.Addr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	for i := 0; err == nil && i < 256*16; i++ {
		_, err = db.Put(t.Context(), fmt.Sprint(i), make([]byte, 64<<10))
	}
	if !errors.Is(err, client.ErrMemoryLimit) {
		t.Errorf("writing as much as the whole budget ended with %v, want ErrMemoryLimit", err)
	}
	if after := debug.SetMemoryLimit(-1); after != before {
		t.Errorf("the node has changed Go's memory limit from %d to %d", before, after)
	}
}
