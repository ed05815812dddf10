package node

import (
	"context"
	"fmt"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/copies/importer"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// If Options.Import is set, a new node starts with the data from a backup or from a Redis snapshot
// file. The data is saved as a snapshot of each partition, as if the partition had executed a
// single log entry. Recovery then continues as it does for any other startup.
//
// Nothing is written to disk until the source has been read completely and its checksum has been
// verified. If the node crashes while it is writing the snapshots, the next startup detects this
// (see datadir.Dir.BeginImport).

// importData fills the tables from the source given by Options.Import, and saves them if the node
// has a data directory.
func (r *recovery) importData(ctx context.Context) error {
	r.progress.begin("import")
	now := r.set.Now()
	source, err := r.opts.OpenImport(ctx)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	databases, _ := strconv.Atoi(source.Settings[meta.SettingDatabases]) // zero if it is absent
	offset, err := importer.Run(ctx, &source, importer.Options{
		Name:          r.opts.Import,
		Commands:      r.opts.Commands,
		Slots:         r.set.Slots().Load(),
		Memory:        r.set.Limiter.Usage,
		Evictor:       r.set.Limiter.Evictor,
		ContainerFor:  r.opts.ContainerFor,
		NewTable:      func(number, keys int) *store.Table { return r.partitions[number].ReplaceTable(keys) },
		Workers:       r.workers(),
		Now:           now,
		MaxValueBytes: r.opts.MaxValueBytes,
		Databases:     max(r.opts.Databases, databases),
		Progress:      r.progress.set,
		Logger:        r.opts.Logger,
	})
	if err != nil {
		return err
	}
	for _, p := range r.set.Present() {
		first := statemachine.State{Term: p.Group().Term(), Index: importer.Index, Timestamp: now}
		p.SetGroup(statemachine.NewGroup(r.opts.Commands, partition.GroupID(p.Number), first))
		p.Table.SetTime(now)
	}
	r.imported = source
	r.catalog.Versions.Observe(uint64(offset))
	if r.dir == nil {
		return nil
	}
	return r.saveImported(ctx)
}

// importLibraries stores any function libraries that the source contained.
func (r *recovery) importLibraries(ctx context.Context) error {
	if len(r.imported.Libraries) == 0 {
		return nil
	}
	if err := r.opts.RestoreLibraries(ctx, r.imported.Libraries); err != nil {
		return fmt.Errorf("import the functions from %s: %w; vega-client load can load the keys", r.opts.Import, err)
	}
	return nil
}

// saveImported writes the first snapshot of each partition, and records it in r.loaded as if it had
// been loaded from disk.
func (r *recovery) saveImported(ctx context.Context) error {
	if err := r.dir.BeginImport(); err != nil {
		return err
	}
	r.progress.begin("snapshots")
	// Use two writers per CPU, so that some snapshots can be compressed while others are waiting
	// for the disk.
	return timeutil.Parallel(ctx, r.dir.Partitions, 2*r.workers(), func(ctx context.Context, i int) error {
		p := r.partitions[i]
		p.Group().SetConfiguration(raftgroup.Alone(r.dir.Node))
		return r.files.WriteImported(ctx, p, &r.loaded[partition.GroupID(i)])
	})
}

// endImport completes an import and makes it durable. The meta group must be running, because it
// stores the version offset and the function libraries.
func (r *recovery) endImport(ctx context.Context) error {
	versions := r.catalog.Versions
	if offset := uint64(versions.VersionOffset()); offset > 0 {
		if err := versions.Raise(ctx, offset); err != nil {
			return fmt.Errorf("import: %w", err)
		}
	}
	if err := r.importLibraries(ctx); err != nil {
		return err
	}
	return r.dir.EndImport()
}
