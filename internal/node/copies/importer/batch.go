package importer

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// batch contains keys of one partition with their values, one after the other in bytes. So
// the workers mostly write to different tables, and the locks and allocators of a table stay in the
// cache of one CPU.
type batch struct {
	table *store.Table
	bytes []byte
	keys  []batchKey
}

type batchKey struct {
	value, end int   // the key ends where the value begins
	expireAt   int64 // unix ms; 0: never
	offset     int64 // in the file
	part       int   // see rdb.Reader.Part
}

// A batch is full at batchBytes, or earlier if the batches of all partitions together would
// exceed openBytes.
const (
	batchBytes = 256 << 10
	openBytes  = 32 << 20
)

// storeAll returns the number of keys in the file.
func (i *job) storeAll(ctx context.Context, r *rdb.Reader, size int64) (keys int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// The batches of all partitions become full at about the same time. The queue can take all of
	// them, so that no worker waits for the reader.
	queued := len(i.tables) + 2*i.Workers
	full := make(chan *batch, queued)
	free := make(chan *batch, len(i.tables)+queued)
	for range cap(free) {
		free <- &batch{}
	}
	var all sync.WaitGroup
	for range i.Workers {
		all.Go(func() {
			w := i.newWorker()
			for b := range full {
				if err := w.store(b); err != nil {
					cancel(err)
				}
				b.reset()
				free <- b
			}
		})
	}
	keys, err = i.divide(ctx, r, size, full, free)
	close(full)
	all.Wait()
	if cause := context.Cause(ctx); cause != nil {
		return 0, cause
	}
	return keys, err
}

// divide puts the keys of the file into batches.
func (i *job) divide(
	ctx context.Context,
	r *rdb.Reader,
	size int64,
	full chan<- *batch,
	free <-chan *batch,
) (keys int, err error) {
	open := make([]*batch, len(i.tables))
	share := i.memoryPerBatch(cap(free))
	limit := min(batchBytes, openBytes/len(open), share)
	direct := i.newWorker()
	if i.Memory.Limit() > 0 {
		r.PartBytes = share
	}
	r.Admit = i.admitValue
	var key []byte
	for ctx.Err() == nil && r.Next() {
		if keys == 0 {
			i.presize(min(r.Keys, uint64(size)/4)) // a key takes at least 4 bytes
		}
		if r.Part <= 1 {
			keys++
		}
		if r.Database >= database.Count {
			return 0, fmt.Errorf("at byte %d: key %.64q is in database %d, and VegaDB has the databases 0 to %d",
				r.Offset, r.Key, r.Database, database.Count-1)
		}
		key = database.AppendKey(key[:0], r.Database, r.Key)
		p := i.Slots.Of(key)
		if r.Part > 0 || int64(len(r.Raw))+r.Expansion() > int64(share) {
			i.Progress(r.Offset, size)
			if err := direct.storeCurrent(i.tables[p], key, r); err != nil {
				return 0, err
			}
			continue
		}
		if open[p] == nil {
			open[p] = <-free
			open[p].table = i.tables[p]
		}
		open[p].add(key, r)
		if len(open[p].bytes) >= limit {
			i.Progress(r.Offset, size)
			full <- open[p]
			open[p] = nil
		}
	}
	for _, b := range open {
		if b != nil {
			full <- b
		}
	}
	if err := r.Err(); err != nil {
		return 0, err
	}
	return keys, direct.storeIndexes(r, keys == 0)
}

// storeIndexes stores the index definitions of a file that has been read to its end, as the hidden
// keys of their databases. needsTables is true if the file had no keys.
func (w *worker) storeIndexes(r *rdb.Reader, needsTables bool) error {
	for db, definitions := range r.Indexes {
		if definitions == nil {
			continue
		}
		if needsTables {
			w.presize(0)
			needsTables = false
		}
		key := database.IndexKey(db)
		t := w.tables[w.Slots.Of(key)]
		value := &rdb.Value{Text: definitions}
		if err := w.types.Store(t, t.Hash(key), key, value, store.Meta{Version: Index}, w.Now); err != nil {
			return fmt.Errorf("the search indexes of database %d: %w", db, err)
		}
	}
	return nil
}

// admitValue returns an error if the memory budget cannot hold a value in a buffer and in its table.
func (i *job) admitValue(bytes int64) error {
	budget := i.Memory.Budget()
	if i.Memory.Resident()+2*bytes > budget.Size()-budget.Headroom()/4 {
		return fmt.Errorf("the memory budget has no room for two copies of this value (%d MiB or more); "+
			"give the container or machine more memory for the import", bytes>>20)
	}
	return nil
}

// memoryPerBatch divides 1/64 of the memory limit among the batches.
func (i *job) memoryPerBatch(batches int) (bytes int) {
	const share, minBytes = 64, 8 << 10
	limit := i.Memory.Limit()
	if limit == 0 {
		return math.MaxInt
	}
	return max(int(limit/share)/batches, minBytes)
}

// presize gets tables that are large enough for a number of keys, so that they need not grow.
func (i *job) presize(keys uint64) {
	for p := range i.tables {
		i.tables[p] = i.NewTable(p, int(keys)/len(i.tables))
	}
}

// add adds the current value of r.
func (b *batch) add(key []byte, r *rdb.Reader) {
	b.bytes = append(b.bytes, key...)
	k := batchKey{value: len(b.bytes), expireAt: r.ExpireAt, offset: r.Offset}
	b.bytes = append(b.bytes, r.Raw...)
	k.end = len(b.bytes)
	b.keys = append(b.keys, k)
}

// reset empties the batch. It does not keep the memory of a large value.
func (b *batch) reset() {
	b.bytes = b.bytes[:0]
	b.keys = b.keys[:0]
	if cap(b.bytes) > 4*batchBytes {
		b.bytes = nil
	}
}

type worker struct {
	*job
	values rdb.Restorer
	types  *command.Importer
	ahead  store.Prefetcher
	hashed [32]hashedKey
}

func (i *job) newWorker() *worker {
	// Other replicas load the snapshots of this import, so they get the same form at any version.
	return &worker{job: i, types: command.NewImporter(i.Commands, clusterversion.Newest)}
}

// hashedKey is a key with its hash.
type hashedKey struct {
	key  []byte
	hash uint64
}

func (w *worker) store(b *batch) error {
	start := 0
	for some := range slices.Chunk(b.keys, len(w.hashed)) {
		for i, k := range some { // so that the cache misses overlap
			p := &w.hashed[i]
			p.key = b.bytes[start:k.value:k.value]
			p.hash = b.table.Hash(p.key)
			w.ahead.Add(b.table, p.hash)
			start = k.end
		}
		w.ahead.Flush()
		for i, k := range some {
			if err := w.storeValue(b.table, w.hashed[i], k, b.bytes[k.value:k.end]); err != nil {
				return err
			}
		}
	}
	return w.checkMemory()
}

// storeCurrent stores the current value of r, without a copy in a batch.
func (w *worker) storeCurrent(t *store.Table, key []byte, r *rdb.Reader) error {
	k := batchKey{expireAt: r.ExpireAt, offset: r.Offset, part: r.Part}
	if r.Expansion() > 0 {
		if err := w.admitValue(int64(len(r.Raw)) + r.Expansion()); err != nil {
			return fmt.Errorf("at byte %d: key %.64q: %w", r.Offset, key, err)
		}
	}
	err := w.storeValue(t, hashedKey{key, t.Hash(key)}, k, r.Raw)
	w.Memory.Maintain(w.tables) // growing trees leave free blocks behind
	return cmp.Or(err, w.checkMemory())
}

func (w *worker) storeValue(t *store.Table, p hashedKey, k batchKey, raw []byte) error {
	decode := w.values.Value
	if k.part > 0 {
		decode = w.values.Part
	}
	v, err := decode(raw)
	if err == nil { // a backup could not be restored otherwise
		err = cmp.Or(command.CheckKey(p.key), command.CheckValue(v, w.MaxValueBytes))
	}
	put := w.types.Store
	if k.part > 1 {
		put = w.types.Extend
	}
	if err == nil {
		err = put(t, p.hash, p.key, v, store.Meta{Version: Index, ExpireAt: k.expireAt}, w.Now)
	}
	if err != nil {
		return fmt.Errorf("at byte %d: key %.64q: %w", k.offset, p.key, err)
	}
	return nil
}
