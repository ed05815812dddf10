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

// BenchmarkForkFill measures the slow path of a partition split, in which no keys were copied in
// advance. Fill then moves the keys in the upper half of the hash slots from the existing
// partition's table (the parent) to the new one's (the child). The parent holds 500,000 values of
// 100 bytes each, so about 250,000 of them move.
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
		// g is the child's replicated state, with an empty log. The Fork holds a point-in-time view
		// of the parent, from which Fill reads the keys at or above the slot At.
		g := statemachine.NewGroup(types.Table(), 2, statemachine.State{})
		f := new(Parent).NewFork(command.Split{At: ring.Slots / 2}, g, parent, store.NewMemory(0))
		child := store.New(store.Options{Stripes: 16})
		// The callback lets a real split pause between batches. Here it does nothing.
		if err := f.Fill(child, func() error { return nil }); err != nil {
			b.Fatal(err)
		}
		f.View.Close()
		child.Close()
	}
}
