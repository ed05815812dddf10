package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"time"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// importer fills a new node with the data of a backup, or of a snapshot file of Redis or Valkey. One goroutine
// divides such a file into values and sorts them by partition, and the others decode them and store
// them in the tables. Then each partition gets a snapshot, as if it had executed one log entry.
//
//	file ─▶ read ─▶ importBatch ─▶ store ─▶ tables ─▶ snapshots
//
// Nothing is on disk until the whole file was read and its checksum was right. A crash while
// snapshots are written is noticed at the next start: see datadir.Dir.BeginImport.
type importer struct {
	commands *command.Table
	*disk
	file       string // for messages
	open       func(context.Context) (ImportSource, error)
	partitions []*Partition
	slots      *ring.Table
	memory     *store.Memory
	files      *snapshotFiles
	progress   *loadProgress
	logger     *slog.Logger
	now        int64 // time stamp of all entries, unix ms
	workers    int
	maxValue   int64    // bytes
	libraries  [][]byte // the sources of the functions in the file

	versionOffset wire.VersionOffset // see ImportSource
}

// importIndex is the log index of all imported entries.
const importIndex = 1

// writersPerCPU is above 1, so that some snapshots are compressed while others wait for the disk.
const writersPerCPU = 2

func (n *Node) importer() *importer {
	return &importer{
		commands:   n.opts.Commands,
		disk:       &n.disk,
		file:       n.opts.Import,
		open:       n.opts.OpenImport,
		partitions: n.present(),
		slots:      n.slots.Load(),
		memory:     n.memory,
		files:      n.files,
		progress:   &n.progress,
		logger:     n.logger,
		now:        n.Now(),
		workers:    runtime.GOMAXPROCS(0),
		maxValue:   cmp.Or(n.opts.MaxValueBytes, command.MaxValueBytes),
	}
}

// importFile reads the file of Options.Import. If the node has a data directory, loaded then
// describes the snapshots there.
func (n *Node) importFile(ctx context.Context, loaded []snapshot.Loaded) (err error) {
	i := n.importer()
	if n.dir == nil {
		err = i.read(ctx)
	} else {
		err = i.run(ctx, loaded)
	}
	n.imported = i.libraries
	n.seeVersionOffset(uint64(i.versionOffset))
	return err
}

// endImport makes an import durable. The meta group must run, because it stores the version offset.
func (n *Node) endImport(ctx context.Context) error {
	if offset := n.versionOffset.Load(); offset > 0 {
		if err := n.raiseVersionOffset(ctx, offset); err != nil {
			return fmt.Errorf("import: %w", err)
		}
	}
	return n.dir.EndImport()
}

// ImportedLibraries returns the sources of the function libraries in the file of Options.Import.
// Call it after Load.
func (n *Node) ImportedLibraries() [][]byte { return n.imported }

// run reads the file and writes a snapshot of each partition. It describes them in loaded, as if
// they had been loaded.
func (i *importer) run(ctx context.Context, loaded []snapshot.Loaded) error {
	if err := i.read(ctx); err != nil {
		return err
	}
	if err := i.dir.BeginImport(); err != nil {
		return err
	}
	i.progress.begin("snapshots")
	writers := writersPerCPU * i.workers
	errs, next := make(chan error, writers), make(chan *Partition)
	for range writers {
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
	for range writers {
		if failed := <-errs; failed != nil {
			err = failed
		}
	}
	return err
}

// publish writes the snapshot of a partition.
func (i *importer) publish(ctx context.Context, p *Partition, loaded *snapshot.Loaded) error {
	p.group.SetConfiguration(raftgroup.Alone(i.dir.Node))
	m, img := i.files.imageOf(p, NoSnapshot)
	defer img.Close()
	info, err := snapshot.Write(ctx, i.fs, i.dir.SnapshotDir(), m, img, snapshot.WriteOptions{Now: i.files.opts.Clock})
	if err != nil {
		return err
	}
	i.files.setNewest(p.Number, m.Index)
	loaded.Meta = m
	loaded.Path = info.Path
	loaded.MustReach = m.Index
	return nil
}

// read stores the keys of the source in the tables.
func (i *importer) read(ctx context.Context) error {
	began := time.Now()
	i.progress.begin("import")
	from, err := i.open(ctx)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	var keys int
	if from.File != nil {
		keys, err = i.readRDB(ctx, from.File)
	} else {
		keys, err = i.readBackup(ctx, &from)
	}
	if err != nil {
		return fmt.Errorf("import %s: %w", i.file, err)
	}
	for _, p := range i.partitions {
		p.group = statemachine.NewGroup(p.commands, p.group.ID(), statemachine.State{
			Term:  p.group.Term(),
			Index: importIndex,
			Stamp: i.now,
		})
		p.Table.SetTime(i.now)
	}
	i.logger.Info("imported", "file", i.file, "keys", keys, "took", time.Since(began).Round(time.Millisecond))
	return nil
}

// readRDB stores the keys of a snapshot file of Redis or Valkey, and closes it.
func (i *importer) readRDB(ctx context.Context, f snapshot.File) (keys int, err error) {
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	i.progress.total.Store(size)
	in, sequential := f.(io.Reader) // a pipe has no offsets
	if !sequential {
		in = io.NewSectionReader(f, 0, size)
	}
	r, err := rdb.NewReader(in)
	if err != nil {
		return 0, err
	}
	keys, err = i.storeAll(ctx, r, size)
	if err == nil {
		err = r.CheckEnd()
	}
	if e, ok := errors.AsType[rdb.UnsupportedError](err); ok && e.Skippable() {
		err = fmt.Errorf("%w; vega-client load --on-error skip loads the other keys", err)
	}
	if err != nil {
		return 0, err
	}
	i.libraries = r.Libraries
	for _, what := range r.LeftOut {
		i.logger.Warn("not imported", "file", i.file, "what", what)
	}
	return keys, nil
}
