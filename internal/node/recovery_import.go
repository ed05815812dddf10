package node

import (
	"context"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/copies/importer"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A node with Options.Import starts with the data of a backup, or of a snapshot file of Redis. Each partition gets a
// snapshot of that data, as if it had executed one log entry. Recovery then continues as at any other start.
//
// Nothing is on disk until the source was read to its end, and its checksum was right. The next start notices a
// crash while the snapshots are written: see datadir.Dir.BeginImport.

// importData fills the tables from the source of Options.Import, and saves them if the node has a disk.
func (r *recovery) importData(ctx context.Context) error {
	r.progress.begin("import")
	now := r.set.Now()
	from, err := r.opts.OpenImport(ctx)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	r.libraries, err = importer.Run(ctx, &from, importer.Options{
		Name:          r.opts.Import,
		Commands:      r.opts.Commands,
		Slots:         r.set.Slots().Load(),
		Memory:        r.set.Limiter.Usage,
		NewTable:      func(number, keys int) *store.Table { return r.partitions[number].ReplaceTable(keys) },
		Workers:       r.workers(),
		Now:           now,
		MaxValueBytes: r.opts.MaxValueBytes,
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
	r.catalog.Versions.Observe(uint64(from.VersionOffset))
	if r.dir == nil {
		return nil
	}
	return r.saveImported(ctx)
}

// importLibraries stores the function libraries of the source, if it has any.
func (r *recovery) importLibraries(ctx context.Context) error {
	if len(r.libraries) == 0 {
		return nil
	}
	if err := r.opts.RestoreLibraries(ctx, r.libraries); err != nil {
		return fmt.Errorf("import the functions of %s: %w; vega-client load can load the keys", r.opts.Import, err)
	}
	return nil
}

// saveImported writes the first snapshot of each partition, and describes it in r.loaded as if it had been loaded.
func (r *recovery) saveImported(ctx context.Context) error {
	if err := r.dir.BeginImport(); err != nil {
		return err
	}
	r.progress.begin("snapshots")
	// With two writers for each CPU, some snapshots are compressed while others wait for the disk.
	return timeutil.Parallel(ctx, r.dir.Partitions, 2*r.workers(), func(ctx context.Context, i int) error {
		p := r.partitions[i]
		p.Group().SetConfiguration(raftgroup.Alone(r.dir.Node))
		return r.files.WriteImported(ctx, p, &r.loaded[partition.GroupID(i)])
	})
}

// endImport makes an import durable. The meta group must run, because it stores the version offset
// and the function libraries.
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
