package request

import (
	"math/rand/v2"
	"testing"

	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

func TestCursor_IsBelow2To53InEveryPartition(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for partition := range ring.Slots {
		start := uint64(partition) << CursorBits
		spare := CursorSpare(partition)
		within := rng.Uint64N(1<<CursorBits)>>spare<<spare | begunBit | 1<<spare
		for _, native := range []uint64{start, start | within} {
			cursor := respCursor(native)
			if cursor > maxCursor || (cursor == 0) != (native == 0) {
				t.Fatalf("%#x became %#x", native, cursor)
			}
			if got := nativeCursor(cursor); got != native {
				t.Fatalf("%#x came back as %#x", native, got)
			}
		}
	}
}
