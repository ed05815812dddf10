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

// An embedded node with a memory budget must start rejecting writes before its data fills the
// budget, and must do so without changing the Go runtime's memory limit, which belongs to the
// embedding program.
func TestMemoryBudget_LimitsAnEmbeddedNodeAndLeavesTheRuntimeAlone(t *testing.T) {
	if got := vegadbtest.Start(t).Facts().Memory.LimitBytes; got != 0 {
		t.Errorf("memory limit of a node without a budget = %d bytes, want 0 (no limit)", got)
	}

	// A negative argument reads the runtime's limit without changing it.
	before := debug.SetMemoryLimit(-1)
	node := vegadbtest.Start(t, func(c *vegadb.Config) { c.MemoryBudget = 256 << 20 })
	db, err := client.Open(t.Context(), client.Options{Addresses: []string{node.Addr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	// Write 64 KiB values until a write fails or they add up to the whole 256 MiB budget.
	for i := 0; err == nil && i < 256*16; i++ {
		_, err = db.Put(t.Context(), fmt.Sprint(i), make([]byte, 64<<10))
	}
	if !errors.Is(err, client.ErrMemoryLimit) {
		t.Errorf("Put() after writing up to the whole budget = %v, want ErrMemoryLimit", err)
	}
	if after := debug.SetMemoryLimit(-1); after != before {
		t.Errorf("Go runtime memory limit = %d, want it unchanged at %d", after, before)
	}
}
