package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/memory"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Index is the log index of all imported entries.
const Index = 1

// Options describe the node into which the data is imported.
type Options struct {
	Name     string // name of the source, for messages
	Commands *command.Table
	Slots    *ring.Table
	Memory   *store.Memory   // the import fails if the data exceeds its limit
	Evictor  *memory.Evictor // selects the keys of an RDB file that are left out to stay within the limit
	// ContainerFor returns the container size that errors recommend for the given data size.
	ContainerFor func(data int64) int64
	// NewTable installs an empty table for a partition, sized for about the given number of keys,
	// and returns it. It is not called if the source has no keys.
	NewTable func(partition, keys int) *store.Table
	Workers  int // number of goroutines that store keys; at least 1
	// Now is the current time in Unix milliseconds. Keys that have expired by then are skipped.
	Now int64
	// MaxValueBytes is the maximum size of a string or a collection element. Zero means
	// command.MaxValueBytes.
	MaxValueBytes int64
	// Databases is the number of databases. Zero means database.Low.
	Databases int
	// Progress is called with the number of source bytes processed so far, possibly from several
	// goroutines.
	Progress func(done, total int64)
	Logger   *slog.Logger
}

// importRun holds the state of one call to Run.
type importRun struct {
	Options
	tables []*store.Table // indexed by partition; set by presize

	// Workers hold mu for reading while they store a batch. It is held for writing while keys are
	// removed or a large value is stored, and guards the fields below.
	mu      sync.RWMutex
	large   largeValue
	leftOut int // number of evictable keys that did not fit
	needs   needs
}

// Run fills a new node's tables with the keys from src, which is a backup or an RDB file, and
// closes src. For an RDB file, it also fills in src.Libraries. The returned offset places the new
// cluster's key versions above those that clients may have seen. After an error, the tables may
// contain some of the keys.
func Run(ctx context.Context, src *Source, o Options) (offset wire.VersionOffset, err error) {
	start := time.Now()
	o.Databases = max(o.Databases, database.Low)
	o.MaxValueBytes = cmp.Or(o.MaxValueBytes, command.MaxValueBytes)
	i := &importRun{Options: o, tables: make([]*store.Table, o.Slots.Len())}
	read := i.readBackup
	if src.File != nil {
		read = i.readRDB
	}
	keys, err := read(ctx, src)
	if err == nil {
		offset, err = src.Versions.NextOffset(time.UnixMilli(o.Now))
	}
	if err != nil {
		return 0, fmt.Errorf("import %s: %w", o.Name, err)
	}
	o.Logger.Info("imported", "file", o.Name, "keys", keys, "took", time.Since(start).Round(time.Millisecond))
	return offset, nil
}

// readRDB stores the keys of a Redis or Valkey RDB file, fills in src.Libraries and src.Versions
// from it, and closes the file.
func (i *importRun) readRDB(ctx context.Context, src *Source) (keys int, err error) {
	f := src.File
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	i.Progress(0, size)
	in, sequential := f.(io.Reader) // a pipe does not support ReadAt
	if !sequential {
		in = io.NewSectionReader(f, 0, size)
	}
	const advice = "%w; replace the file with an intact snapshot, or move it away to start without its data"
	r, err := rdb.NewReader(in, i.readerOptions(size))
	if errors.Is(err, rdb.ErrCompressed) { // the file is intact, and the error has its own advice
		return 0, err
	}
	if err != nil {
		return 0, fmt.Errorf(advice, err)
	}
	keys, err = i.storeAll(ctx, r, size)
	if err == nil {
		err = cmp.Or(r.CheckEnd(), i.checkNeeds())
	}
	if errors.Is(err, rdb.ErrTruncated) || errors.Is(err, rdb.ErrCorrupt) || errors.Is(err, rdb.ErrBadValue) {
		err = fmt.Errorf(advice, err)
	}
	if e, ok := errors.AsType[rdb.UnsupportedError](err); ok && e.Skippable() {
		err = fmt.Errorf("%w; to load the other keys, use vega-client load --on-error skip", err)
	}
	if err != nil {
		return 0, err
	}
	if warning := r.Warning(); warning != "" {
		i.Logger.Warn(warning, "file", i.Name)
	}
	for _, what := range r.Metadata().LeftOut {
		i.Logger.Warn("not imported", "file", i.Name, "what", what)
	}
	if i.leftOut > 0 {
		i.Logger.Warn("left out evictable keys that do not fit in the memory limit", "file", i.Name,
			"left_out", i.leftOut, "memory_limit", i.Memory.Limit())
	}
	src.Libraries = r.Metadata().Libraries
	src.Versions, err = wire.ParseVersionMark(r.Metadata().VersionMark)
	return keys - i.leftOut, err
}
