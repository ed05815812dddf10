package dataset

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// twinTables returns two tables that contain the same n keys, like two replicas of a partition.
func twinTables(t *testing.T, n int) (a, b *store.Table) {
	t.Helper()
	tables := [2]*store.Table{store.New(store.Options{}), store.New(store.Options{})}
	for _, table := range tables {
		t.Cleanup(table.Close)
		for i := range n {
			key := fmt.Appendf(nil, "key-%d", i)
			h := table.Hash(key)
			stripe := table.Stripe(h)
			stripe.Lock()
			stripe.Put(h, key, nil, store.Meta{})
			stripe.Unlock()
		}
	}
	return tables[0], tables[1]
}

// A scan starts on one replica and continues with the same cursor on another. The two tables
// iterate in different orders, so the scan must notice from the cursor's tag that the table has
// changed, and start over. It must return every key, and the only duplicates may be keys that it
// had already seen on the first replica.
func TestScan_MissesNoKeysWhenSwitchingReplicas(t *testing.T) {
	const n = 2000
	a, b := twinTables(t, n)
	for tagOf(a) == tagOf(b) { // happens once in 8,192 runs
		a, b = twinTables(t, n)
	}
	// limit is the page size, and switchAt is the number of pages read from a before switching to
	// b.
	for _, limit := range []int{1, 7, 64} {
		for _, switchAt := range []int{0, 3, 20} {
			seen := map[string]int{}
			visit := func(e *store.Entry) { seen[string(e.Key)]++ }
			table := a
			cursor := uint64(0)
			for pages := 0; ; pages++ {
				if pages > 2*n {
					t.Fatalf("limit %d: the scan did not terminate", limit)
				}
				if pages == switchAt {
					table = b
				}
				next := datasetWith(table).ScanPartition(&store.Filter{Database: database.All}, cursor, limit, visit)
				if next != 0 && (next>>request.CursorBits != 0 || next == cursor) {
					t.Fatalf("limit %d: cursor %#x was followed by %#x, want a different cursor in "+
						"the same partition", limit, cursor, next)
				}
				if cursor = next; cursor == 0 {
					break
				}
			}
			duplicates := 0
			for i := range n {
				if times := seen[fmt.Sprintf("key-%d", i)]; times == 0 {
					t.Fatalf("limit %d, replica switch at page %d: the scan missed key %d", limit, switchAt, i)
				} else if times > 1 {
					duplicates++
				}
			}
			// Only the keys already read from a can be returned twice. The bound allows 64 extra
			// keys per page, because a page continues past its limit to a position that a cursor
			// can represent.
			if maxDuplicates := (switchAt + 1) * (limit + 64); duplicates > maxDuplicates {
				t.Errorf("limit %d, replica switch at page %d: %d keys were returned twice, want at most %d",
					limit, switchAt, duplicates, maxDuplicates)
			}
		}
	}
}

// datasetWith returns a minimal Dataset that can scan one table. It has capacity for 4,096
// partitions, so its cursors lose their lowest 7 bits.
func datasetWith(table *store.Table) *Dataset {
	d := &Dataset{Partitions: make([]*partition.Partition, 4096), Slots: new(atomic.Pointer[ring.Table])}
	d.Partitions[0] = &partition.Partition{Table: table}
	d.Slots.Store(onePartition)
	return d
}

var onePartition = ring.Even(1)
