package request

import (
	"math/rand/v2"
	"testing"
)

// Clients often store a SCAN cursor as a floating-point number, so it must survive that conversion.
// Lua's tostring preserves 14 digits, and a JavaScript number preserves 53 bits.
//
// Internally, the server uses a 64-bit "native" cursor, which holds a partition number above the
// low CursorBits bits and a position within that partition below. respCursor compresses it for
// Redis clients, and nativeCursor expands it again. For the start and a random position of every
// partition, the test checks that the compressed cursor is small enough and expands to the
// original.
func TestCursor_SurvivesConversionToANumberInEveryPartition(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	const maxPartitions = 4096 // upper bound of the partitions setting
	const limit = 1e14         // Lua preserves 14 decimal digits
	for partition := range maxPartitions {
		start := uint64(partition) << CursorBits
		spare := CursorSpare(partition)
		// Choose a random position in the partition. Its lowest spare bits must be 0, because
		// compression omits them. Setting the next bit keeps the position nonzero, and
		// startedBit is the flag that every cursor past the start of a partition carries.
		position := rng.Uint64N(1<<CursorBits)>>spare<<spare | startedBit | 1<<spare
		for _, native := range []uint64{start, start | position} {
			cursor := respCursor(native)
			// Cursor 0 tells a client that the scan is complete, so no other position may map
			// to it.
			if cursor >= limit || (cursor == 0) != (native == 0) {
				t.Fatalf("respCursor(%#x) = %d, want 0 only for 0, and less than %d",
					native, cursor, uint64(limit))
			}
			if got := nativeCursor(cursor); got != native {
				t.Fatalf("the round trip of cursor %#x returned %#x, want it unchanged", native, got)
			}
		}
	}
}
