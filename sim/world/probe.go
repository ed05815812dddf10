//go:build simulated

package world

import (
	"context"
	"fmt"

	"github.com/prakashpandey/vegadb/client"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

// This file lets the simulator address a particular partition, for example to test that each one
// accepts writes after the faults have ended. Keys hash to slots, as in Redis Cluster, and a
// partition owns the contiguous range from Slots[0] to Slots[1]. A split moves the upper part of
// that range to a new partition.

// keyIn returns a key in partition p that no workload uses. The key is in the lower half of the
// slot range, so it stays in p after a split.
func keyIn(p *wire.PartitionStatus) string {
	return keyBetween("alive", p.Slots[0], (p.Slots[0]+p.Slots[1])/2)
}

// keyBetween returns a key with the given prefix whose slot is between first and last, inclusive.
// It tries "prefix-0", "prefix-1" and so on until one hashes into the range.
func keyBetween(prefix string, first, last int) string {
	for i := 0; ; i++ {
		key := fmt.Sprintf("%s-%d", prefix, i)
		if slot := int(ring.Slot([]byte(key))); first <= slot && slot <= last {
			return key
		}
	}
}

// writeEverywhere writes value to a key in each partition of the last stable cluster status
// (w.placed). It retries failed writes about every 50 ms until ctx is done.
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
