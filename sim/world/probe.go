//go:build faketime

package world

import (
	"context"
	"fmt"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// keyIn returns a key in partition p that no workload uses. The key is in the lower half of the
// slot range, so it stays in p after a split.
func keyIn(p *wire.PartitionStatus) string {
	return keyBetween("alive", p.Slots[0], (p.Slots[0]+p.Slots[1])/2)
}

// keyBetween returns a key with the given prefix whose slot is between first and last, inclusive.
func keyBetween(prefix string, first, last int) string {
	for i := 0; ; i++ {
		key := fmt.Sprintf("%s-%d", prefix, i)
		if slot := int(ring.Slot([]byte(key))); first <= slot && slot <= last {
			return key
		}
	}
}

// writeEverywhere writes value to a key in each partition, retrying failed writes until ctx is
// done.
func (w *World) writeEverywhere(ctx context.Context, db *client.Client, value []byte) error {
	for _, p := range w.placed.Partitions {
		for {
			_, err := db.Put(ctx, keyIn(&p), value)
			if err == nil {
				break
			}
			if !sleepAbout(ctx, w.operator.rng, 50) {
				return fmt.Errorf("partition %d does not accept writes: %w", p.Number, err)
			}
		}
	}
	return nil
}
