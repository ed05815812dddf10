package dataset

import (
	"cmp"
	"math/bits"
	"runtime"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file computes statistics that are not maintained incrementally by writes. Computing them
// requires a scan of all keys, so they are run in the background.

// OnlyLive wraps visit for a scan of p's table. The returned function calls visit only for entries
// that belong to p and have not expired at now (in Unix milliseconds).
func (d *Dataset) OnlyLive(p *partition.Partition, now int64, visit func(*store.Entry)) func(*store.Entry) {
	return func(entry *store.Entry) {
		if !command.Expired(entry.ExpireAt, now) && d.belongs(entry, p.Number) {
			visit(entry)
		}
	}
}

// visitAll calls visit for each live entry of p, with the entry's stripe locked. It stops early if
// this node loses its replica of p.
func (d *Dataset) visitAll(p *partition.Partition, now int64, visit func(*store.Entry)) error {
	live := d.OnlyLive(p, now, visit)
	// Cursor 0 both starts and ends a scan, so it is tested only after the first step.
	for cursor, more := uint64(0), true; more && d.Leadership.HasReplica(p); more = cursor != 0 {
		cursor = p.Table.Scan(cursor, request.KeyStep, live)
		if d.Ctx.Err() != nil {
			return request.ErrShutdown
		}
		runtime.Gosched() // let other connections run
	}
	return nil
}

// KeySizes returns histograms of the value sizes in all replicas on this node. There is one
// histogram for each database and data type, sorted in that order. The buckets are powers of two,
// and count bytes for strings and elements for collections.
func (d *Dataset) KeySizes() ([]request.KeySizes, error) {
	var all []request.KeySizes
	var collection store.Collection
	count := func(entry *store.Entry) {
		db, _ := database.Split(entry.Key)
		i, found := slices.BinarySearchFunc(all, entry.Kind, func(s request.KeySizes, kind uint8) int {
			return cmp.Or(cmp.Compare(s.Database, db), cmp.Compare(s.Kind, kind))
		})
		if !found {
			all = slices.Insert(all, i, request.KeySizes{Database: db, Kind: entry.Kind})
		}
		size := int(entry.Bytes())
		if !store.IsBlob(entry.Kind) {
			collection.View(entry)
			size = collection.Len()
		}
		// Bucket n counts the sizes from 2^(n-1) to 2^n-1, and bucket 0 counts empty values.
		all[i].Keys[bits.Len32(uint32(size))]++
	}
	for _, p := range d.Present() {
		if err := d.visitAll(p, d.Node.Now(), count); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// SlotStats executes CLUSTER SLOT-STATS. It reports only the slots of the partitions that l
// includes.
func (d *Dataset) SlotStats(w *resp.Writer, args [][]byte, caller *request.Caller, l *Listing) error {
	stats, invalid := request.ParseSlotStats(args)
	if invalid != nil {
		return invalid
	}
	keys := make([]int64, ring.Slots)
	table := d.Slots.Load()
	count := func(entry *store.Entry) {
		if caller.Sees(entry) {
			keys[ring.Slot(entry.Key)]++
		}
	}
	var slots []int
	// Each partition owns a contiguous range of slots, so handle one partition per iteration.
	for slot := int(stats.First); slot <= int(stats.Last); {
		p := d.Partitions[table.OfSlot(uint16(slot))]
		_, last := table.Range(p.Number)
		if !l.Includes(p) {
			slot = int(last) + 1
			continue
		}
		if err := d.visitAll(p, caller.Now, count); err != nil {
			return err
		}
		for ; slot <= int(min(last, stats.Last)); slot++ {
			slots = append(slots, slot)
		}
	}
	if stats.Sorted {
		slices.SortStableFunc(slots, func(a, b int) int {
			if stats.Ascending {
				return cmp.Compare(keys[a], keys[b])
			}
			return cmp.Compare(keys[b], keys[a])
		})
	}
	slots = slots[:min(len(slots), stats.Limit)]
	w.Array(len(slots))
	for _, slot := range slots {
		w.List(slot, func() { w.Pairs("key-count", keys[slot]) })
	}
	return nil
}
