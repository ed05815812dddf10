//go:build faketime

package world

import (
	"context"
	"fmt"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// keyIn returns a key of a partition that no workload uses. It stays there after a split.
func keyIn(p *wire.PartitionStatus) string {
	return keyBetween("alive", p.Slots[0], (p.Slots[0]+p.Slots[1])/2)
}

// keyBetween returns a key in a range of slots.
func keyBetween(prefix string, first, last int) string {
	for i := 0; ; i++ {
		key := fmt.Sprintf("%s-%d", prefix, i)
		if slot := int(ring.Slot([]byte(key))); first <= slot && slot <= last {
			return key
		}
	}
}

// writeEverywhere writes a value to each partition. It tries again until ctx ends.
func (w *World) writeEverywhere(ctx context.Context, db *client.Client, value []byte) error {
	for _, p := range w.placed.Partitions {
		for {
			_, err := db.Put(ctx, keyIn(&p), value)
			if err == nil {
				break
			}
			if !sleepAbout(ctx, w.operator.rng, 50) {
				return fmt.Errorf("partition %d takes no writes: %w", p.Number, err)
			}
		}
	}
	return nil
}
