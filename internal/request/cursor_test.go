package request

import (
	"math/rand/v2"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
)

// Lua's tostring keeps 14 digits, and JavaScript keeps 53 bits.
func TestCursor_SurvivesConversionToANumberInEveryPartition(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	const maxPartitions = 4096 // of the setting partitions
	for version, limit := range map[clusterversion.Version]uint64{clusterversion.V3: 1 << 53, clusterversion.V4: 1e14} {
		for partition := range maxPartitions {
			start := uint64(partition) << CursorBits
			spare := CursorSpare(partition)
			within := rng.Uint64N(1<<CursorBits)>>spare<<spare | begunBit | 1<<spare
			for _, native := range []uint64{start, start | within} {
				cursor := respCursor(native, version)
				if cursor >= limit || (cursor == 0) != (native == 0) {
					t.Fatalf("respCursor(%#x, %d) = %d, want 0 only for 0, and less than %d",
						native, version, cursor, limit)
				}
				if got := nativeCursor(cursor); got != native {
					t.Fatalf("version %d: %#x came back as %#x", version, native, got)
				}
			}
		}
	}
}
