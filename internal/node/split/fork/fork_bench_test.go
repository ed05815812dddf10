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

// BenchmarkForkFill measures moving the upper half of the slots of a partition that holds 500,000
// values of 100 bytes each.
func BenchmarkForkFill(b *testing.B) {
	parent := store.New(store.Options{Stripes: 16})
	defer parent.Close()
	value := make([]byte, 100)
	for b.Loop() {
		b.StopTimer()
		// Refill the parent in every iteration, because Fill deletes the keys that it moves.
		for i := range 500_000 {
			key := fmt.Appendf(nil, "record:%09d", i)
			s, h := parent.LockKey(key)
			s.Put(h, key, value, store.Meta{Version: 1})
			s.Unlock()
		}
		b.StartTimer()
		g := statemachine.NewGroup(types.Table(), 2, statemachine.State{})
		f := new(Parent).NewFork(command.Split{At: ring.Slots / 2}, g, parent, store.NewMemory(0))
		child := store.New(store.Options{Stripes: 16})
		if err := f.Fill(child, func() error { return nil }); err != nil {
			b.Fatal(err)
		}
		f.View.Close()
		child.Close()
	}
}
