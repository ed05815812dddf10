package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"runtime/debug"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/cluster/replica"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// importer fills a new node with the data of a snapshot file of Redis or Valkey. One goroutine divides the file into values, and the others decode
// them and store them in the tables. Then each partition gets a snapshot, as if it had executed one log entry.
//
//	file ─▶ read ─▶ importBatch ─▶ store ─▶ tables ─▶ snapshots
//
// Nothing is on disk until the whole file was read and its checksum was right. A crash while snapshots are written is noticed at the next start:
// see datadir.Dir.BeginImport.
type importer struct {
	*disk
	file       string
	partitions []*Partition
	slots      *ring.Table
	newTable   func(sizeHint int) *store.Table
	memory     *store.Memory
	files      *snapshotFiles
	progress   *loadProgress
	logger     *slog.Logger
	now        int64 // of all entries, unix ms
	workers    int
	libraries  [][]byte // the sources of the functions in the file
}

// importIndex is the log index of all imported entries.
const importIndex = 1

func (n *Node) importer() *importer {
	return &importer{
		disk: &n.disk, file: n.opts.Import, partitions: n.present(), slots: n.slots.Load(), newTable: n.newTable, memory: n.memory, files: n.files,
		progress: &n.progress, logger: n.logger, now: n.Now(), workers: runtime.GOMAXPROCS(0),
	}
}

// importFile reads the file of Options.Import. If the node has a data directory, loaded then describes the snapshots there.
func (n *Node) importFile(ctx context.Context, loaded []snapshot.Loaded) (err error) {
	i := n.importer()
	if n.dir == nil {
		err = i.read(ctx)
	} else {
		err = i.run(ctx, loaded)
	}
	n.imported = i.libraries
	return err
}

// ImportedLibraries returns the sources of the function libraries in the file of Options.Import. It is for the time after Load.
func (n *Node) ImportedLibraries() [][]byte { return n.imported }

// run reads the file and writes a snapshot of each partition. It describes them in loaded, as if they had been loaded.
func (i *importer) run(ctx context.Context, loaded []snapshot.Loaded) error {
	if err := i.read(ctx); err != nil {
		return err
	}
	if err := i.dir.BeginImport(); err != nil {
		return err
	}
	i.progress.begin("snapshots")
	errs, next := make(chan error, i.workers), make(chan *Partition)
	for range i.workers {
		go func() {
			var err error
			for p := range next {
				if err == nil {
					err = i.publish(ctx, p, &loaded[groupID(p.Number)])
				}
			}
			errs <- err
		}()
	}
	for _, p := range i.partitions {
		next <- p
	}
	close(next)
	var err error
	for range i.workers {
		if failed := <-errs; failed != nil {
			err = failed
		}
	}
	return err
}

// publish writes the snapshot of a partition.
func (i *importer) publish(ctx context.Context, p *Partition, loaded *snapshot.Loaded) error {
	p.group.SetConfiguration(replica.Alone(ring.NodeID(i.dir.Node)))
	m, img := i.files.imageOf(p, noSnapshot)
	defer img.Close()
	info, err := snapshot.Write(ctx, i.fs, i.dir.SnapshotDir(), m, img, snapshot.WriteOptions{Now: i.files.opts.Clock})
	if err != nil {
		return err
	}
	p.snapshotIndex.Store(m.Index)
	loaded.Meta, loaded.Path, loaded.MustReach = m, info.Path, m.Index
	return nil
}

// read stores the keys of the file in the tables.
func (i *importer) read(ctx context.Context) error {
	began := time.Now()
	f, err := vfs.OS().Open(i.file)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	i.progress.begin("import")
	i.progress.total.Store(size)
	r, err := rdb.NewReader(f)
	if err != nil {
		return fmt.Errorf("import %s: %w", i.file, err)
	}
	keys, err := i.storeAll(ctx, r, size)
	if e, ok := errors.AsType[rdb.UnsupportedError](err); ok && e.Skippable() {
		err = fmt.Errorf("%w; vega-client load --on-error skip loads the other keys", err)
	}
	if err != nil {
		return fmt.Errorf("import %s: %w", i.file, err)
	}
	for _, p := range i.partitions {
		p.group = replica.NewGroup(p.group.ID(), replica.State{Term: p.group.Term(), Index: importIndex, Stamp: i.now})
		p.Table.SetTime(i.now)
	}
	i.libraries = r.Libraries
	for _, what := range r.LeftOut {
		i.logger.Warn("not imported", "file", i.file, "what", what)
	}
	i.logger.Info("imported", "file", i.file, "keys", keys, "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// importBatch contains keys with their values, one after the other in bytes.
type importBatch struct {
	bytes []byte
	keys  []importKey
}

type importKey struct {
	value, end int   // the key ends where the value begins
	expireAt   int64 // unix ms; 0: never
	offset     int64 // in the file
}

const importBatchBytes = 256 << 10

// storeAll returns the number of keys in the file.
func (i *importer) storeAll(ctx context.Context, r *rdb.Reader, size int64) (keys int, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// The garbage of decoded values is short-lived, and the tables are outside the heap. So few collections are enough.
	defer debug.SetGCPercent(debug.SetGCPercent(1000))
	// The reader fills several batches at once, so that no worker waits for it.
	full, free := make(chan *importBatch, 2*i.workers), make(chan *importBatch, 4*i.workers)
	for range cap(free) {
		free <- &importBatch{}
	}
	var all sync.WaitGroup
	for range i.workers {
		all.Go(func() {
			w := importWorker{importer: i}
			for b := range full {
				if err := w.store(b); err != nil {
					cancel(err)
				}
				free <- b
			}
		})
	}
	b := <-free
	for ctx.Err() == nil && r.Next() {
		if keys == 0 {
			i.makeRoom(min(r.Keys, uint64(size)/4)) // a key takes at least 4 bytes
		}
		keys++
		if err = b.add(r); err != nil {
			break
		}
		if len(b.bytes) >= importBatchBytes {
			i.progress.done.Store(r.Offset)
			full <- b
			b = <-free
			b.bytes, b.keys = b.bytes[:0], b.keys[:0]
		}
	}
	full <- b
	close(full)
	all.Wait()
	switch cause := context.Cause(ctx); {
	case cause != nil:
		return 0, cause
	case err != nil:
		return 0, err
	}
	return keys, r.Err()
}

// makeRoom replaces the empty tables by ones that need not grow for so many keys.
func (i *importer) makeRoom(keys uint64) {
	for _, p := range i.partitions {
		p.Table.Close()
		p.Table = i.newTable(int(keys) / len(i.partitions))
	}
}

// add adds the present key of r.
func (b *importBatch) add(r *rdb.Reader) error {
	if r.Database >= database.Count {
		return fmt.Errorf("at byte %d: key %.64q is in database %d, and VegaDB has the databases 0 to %d", r.Offset, r.Key, r.Database, database.Count-1)
	}
	b.bytes = database.AppendKey(b.bytes, r.Database, r.Key)
	k := importKey{value: len(b.bytes), expireAt: r.ExpireAt, offset: r.Offset}
	b.bytes = append(b.bytes, r.Raw...)
	k.end = len(b.bytes)
	b.keys = append(b.keys, k)
	return nil
}

type importWorker struct {
	*importer
	values rdb.Restorer
	tables command.Importer
	ahead  store.Prefetcher
	places [32]importPlace
}

// importPlace is where a key belongs.
type importPlace struct {
	key   []byte
	table *store.Table
	hash  uint64
}

func (w *importWorker) store(b *importBatch) error {
	start := 0
	for keys := b.keys; len(keys) > 0; {
		some := keys[:min(len(keys), len(w.places))]
		keys = keys[len(some):]
		for i, k := range some { // so that the cache misses overlap
			p := &w.places[i]
			p.key = b.bytes[start:k.value:k.value]
			p.table = w.partitions[w.slots.Of(p.key)].Table
			p.hash = p.table.Hash(p.key)
			w.ahead.Add(p.table, p.hash)
			start = k.end
		}
		w.ahead.Flush()
		for i, k := range some {
			p := &w.places[i]
			v, err := w.values.Value(b.bytes[k.value:k.end])
			if err != nil {
				return fmt.Errorf("at byte %d: key %.64q: %w", k.offset, p.key, err)
			}
			w.tables.Store(p.table, p.hash, p.key, v, k.expireAt, w.now, importIndex)
		}
	}
	if w.memory.Over() {
		return fmt.Errorf("the data needs more than memory-limit (%d bytes)", w.memory.Limit())
	}
	return nil
}
