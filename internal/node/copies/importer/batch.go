package importer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// This file imports an RDB file in parallel. One goroutine, the reader, splits the file into keys
// and still-encoded values and collects them in one batch per partition. Workers decode the batches
// and store the values in the tables. The reader stores values that are too large for a batch
// itself.

// A valueBatch is a batch of keys and their encoded RDB values, which the reader passes to a
// worker. All keys in a batch belong to one partition. As a result, workers mostly write to
// different tables, and each table's locks and allocators stay in the cache of a single CPU.
type valueBatch struct {
	table *store.Table
	bytes []byte
	keys  []batchKey
}

// A batchKey locates one key and its value in valueBatch.bytes, where keys and values are stored
// back to back.
type batchKey struct {
	valueStart, valueEnd int   // offsets of the value; the key ends where the value begins
	expireAt             int64 // in Unix milliseconds; 0 means no expiration
	offset               int64 // position in the RDB file, for error messages
	part                 int   // see rdb.Entry.Part
	age                  int   // see ageOf
}

// A valueBatch is full when it reaches batchBytes, or earlier if the open batches of all partitions
// would together exceed openBytes.
const (
	batchBytes = 256 << 10
	openBytes  = 32 << 20
)

// storeAll stores all keys of an RDB file in the tables and returns their number. It starts the
// workers and feeds them from the calling goroutine. Batches circulate between the two through the
// full and free channels, which bounds the memory in use.
func (i *importRun) storeAll(ctx context.Context, r *rdb.Reader, size int64) (keys int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	full := make(chan *valueBatch, i.batchCount()-len(i.tables))
	free := make(chan *valueBatch, i.batchCount())
	for range cap(free) {
		free <- &valueBatch{}
	}
	var wg sync.WaitGroup
	for range i.Workers {
		wg.Go(func() {
			w := i.newWorker()
			for b := range full {
				if err := cmp.Or(w.store(b), i.fitLimit()); err != nil {
					cancel(err)
				}
				b.reset()
				free <- b
			}
		})
	}
	keys, err = i.fillBatches(ctx, r, size, full, free)
	close(full)
	wg.Wait()
	if cause := context.Cause(ctx); cause != nil {
		return 0, cause
	}
	return keys, err
}

// fillBatches reads the file, adds each value to its partition's open batch, and sends each
// completed batch to full. It stores values that are too large for a batch directly. It returns the
// number of keys.
func (i *importRun) fillBatches(
	ctx context.Context,
	r *rdb.Reader,
	size int64,
	full chan<- *valueBatch,
	free <-chan *valueBatch,
) (keys int, err error) {
	open := make([]*valueBatch, len(i.tables))
	maxBytes := i.memoryPerBatch()
	limit := min(batchBytes, openBytes/len(open), maxBytes)
	direct := i.newWorker()
	var key []byte
	for ctx.Err() == nil && r.Next() {
		e := r.Entry()
		if keys == 0 {
			i.presize(min(r.Metadata().Keys, uint64(size)/4)) // each key occupies at least 4 bytes
		}
		// Under a memory limit, a large collection arrives in parts numbered from 1, and Part is 0
		// for a whole value. Count each key only once.
		if e.Part <= 1 {
			keys++
		}
		if err := database.CheckNumber(e.Database, i.Databases); err != nil {
			return 0, fmt.Errorf("at byte %d: key %.64q: %w", e.Offset, e.Key, err)
		}
		key = database.AppendKey(key[:0], e.Database, e.Key)
		p := i.Slots.Of(key)
		// The reader stores the parts of a collection itself, because they must be applied in
		// order. It also stores any value that exceeds the batch limit once decompressed (Expansion
		// is the number of bytes that decompression adds).
		if e.Part > 0 || int64(len(e.Raw))+r.Expansion() > int64(maxBytes) {
			i.Progress(e.Offset, size)
			if err := cmp.Or(direct.storeLarge(i.tables[p], key, r), i.fitLimit()); err != nil {
				return 0, err
			}
			continue
		}
		if open[p] == nil {
			open[p] = <-free
			open[p].table = i.tables[p]
		}
		open[p].add(key, e)
		if len(open[p].bytes) >= limit {
			i.Progress(e.Offset, size)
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
	return keys, direct.storeIndexes(r.Metadata().Indexes, keys == 0)
}

// storeIndexes stores the search index definitions of a fully read file, each under the hidden
// index key of its database. needsTables must be true if the file had no keys, in which case the
// tables have not been created yet.
func (w *worker) storeIndexes(indexes map[int][]byte, needsTables bool) error {
	for _, db := range slices.Sorted(maps.Keys(indexes)) {
		if err := database.CheckNumber(db, w.Databases); err != nil {
			return fmt.Errorf("store the search indexes: %w", err)
		}
		if needsTables {
			w.presize(0)
			needsTables = false
		}
		key := database.IndexKey(db)
		t := w.tables[w.Slots.Of(key)]
		value := &rdb.Value{Text: indexes[db]}
		if err := w.types.Store(t, t.Hash(key), key, value, store.Meta{Version: Index}, w.Now); err != nil {
			return fmt.Errorf("store the search indexes of database %d: %w", db, err)
		}
	}
	return nil
}

// batchCount returns the number of batches. Each partition has an open batch, and these fill up at
// about the same time. The queue is large enough to hold them all, so that the reader can continue
// and no worker has to wait for it.
func (i *importRun) batchCount() int { return 2*len(i.tables) + 2*i.Workers }

// readerOptions returns the memory limits for reading an RDB file of the given size.
func (i *importRun) readerOptions(size int64) rdb.Options {
	o := rdb.Options{
		Admit:     func(bytes, offset int64) error { return i.admitBuffer(bytes, size-offset) },
		KeepBytes: i.Memory.Budget().Headroom() / 2,
	}
	if i.Memory.Limit() > 0 {
		o.PartBytes = i.memoryPerBatch()
	}
	return o
}

// memoryPerBatch returns the size limit for each batch, such that all batches together use 1/64 of
// the memory limit. The result is at least 8 KiB, and is unbounded if there is no memory limit.
func (i *importRun) memoryPerBatch() (bytes int) {
	const share, minBytes = 64, 8 << 10
	limit := i.Memory.Limit()
	if limit == 0 {
		return math.MaxInt
	}
	return max(int(limit/share)/i.batchCount(), minBytes)
}

// presize creates the tables, sized for the given total number of keys so that they do not have to
// grow during the import.
func (i *importRun) presize(keys uint64) {
	// Empty slots count against the limit, so do not create them for keys that cannot all fit.
	const smallKeyBytes = 64
	if limit := i.Memory.Limit(); limit > 0 {
		keys = min(keys, uint64(limit/smallKeyBytes))
	}
	for p := range i.tables {
		i.tables[p] = i.NewTable(p, int(keys)/len(i.tables))
	}
}

// add appends key and the value of e to the batch.
func (b *valueBatch) add(key []byte, e *rdb.Entry) {
	b.bytes = append(b.bytes, key...)
	k := batchKey{valueStart: len(b.bytes), expireAt: e.ExpireAt, offset: e.Offset, age: ageOf(e)}
	b.bytes = append(b.bytes, e.Raw...)
	k.valueEnd = len(b.bytes)
	b.keys = append(b.keys, k)
}

// reset empties the batch for reuse. It releases the buffer if a large value has made it grow.
func (b *valueBatch) reset() {
	b.bytes = b.bytes[:0]
	b.keys = b.keys[:0]
	if cap(b.bytes) > 4*batchBytes {
		b.bytes = nil
	}
}

// A worker decodes values and stores them in the tables. Each goroutine has its own worker.
type worker struct {
	*importRun
	values     rdb.Restorer
	types      *command.Importer
	prefetcher store.Prefetcher
	hashed     [32]hashedKey
}

func (i *importRun) newWorker() *worker {
	// It is safe to use the newest encodings regardless of the cluster version. Other replicas load
	// the snapshots of this import, so they end up with the same representation.
	return &worker{importRun: i, types: command.NewImporter(i.Commands, clusterversion.Newest)}
}

// hashedKey is a key with its hash.
type hashedKey struct {
	key  []byte
	hash uint64
}

// store decodes and stores all values in b.
func (w *worker) store(b *valueBatch) error {
	w.mu.RLock()
	defer w.mu.RUnlock()
	start := 0
	for chunk := range slices.Chunk(b.keys, len(w.hashed)) {
		// Prefetch a chunk of keys before storing them, so that their cache misses overlap.
		for i, k := range chunk {
			p := &w.hashed[i]
			p.key = b.bytes[start:k.valueStart:k.valueStart]
			p.hash = b.table.Hash(p.key)
			w.prefetcher.Add(b.table, p.hash)
			start = k.valueEnd
		}
		w.prefetcher.Flush()
		for i, k := range chunk {
			if err := w.storeValue(b.table, w.hashed[i], k, b.bytes[k.valueStart:k.valueEnd]); err != nil {
				return err
			}
		}
	}
	return nil
}

// storeValue decodes raw and stores it in t. The second and later parts of a large collection are
// appended to the value that the first part created.
func (w *worker) storeValue(t *store.Table, p hashedKey, k batchKey, raw []byte) (err error) {
	var v *rdb.Value
	if k.part > 0 {
		v, err = w.values.Part(raw, k.part)
	} else {
		v, err = w.values.Value(raw)
	}
	// Enforce the size limits, or a later backup of this data could not be restored.
	if err == nil {
		err = cmp.Or(command.CheckKey(p.key), w.checkLength(p.key, int64(v.Longest())))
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
	if k.age >= 0 {
		s := t.Stripe(p.hash)
		s.Lock()
		s.SetAge(p.hash, p.key, k.age)
		s.Unlock()
	}
	return nil
}
