package fork

import (
	"fmt"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// BenchmarkForkFill copies the upper half of a partition with 500,000 entries of 100 bytes.
func BenchmarkForkFill(b *testing.B) {
	parent := store.New(store.Options{Stripes: 16})
	defer parent.Close()
	value := make([]byte, 100)
	for i := range 500_000 {
		key := fmt.Appendf(nil, "record:%09d", i)
		h := parent.Hash(key)
		s := parent.Stripe(h)
		s.Lock()
		s.Put(h, key, value, store.Meta{Version: 1})
		s.Unlock()
	}
	for b.Loop() {
		f := &Fork{Split: command.Split{At: ring.Slots / 2}, Group: statemachine.NewGroup(types.Table(), 2, statemachine.State{}), View: parent.NewView()}
		child := store.New(store.Options{Stripes: 16})
		if err := f.Fill(child, func() error { return nil }); err != nil {
			b.Fatal(err)
		}
		f.View.Close()
		child.Close()
	}
}
