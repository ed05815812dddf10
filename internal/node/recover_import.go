package node

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"sync"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/copies/importer"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// A node with Options.Import begins with the data of a backup, or of a snapshot file of Redis. Each partition gets
// a snapshot of that data, as if it had executed one log entry. Recovery then continues as at any other start.
//
// Nothing is on disk until the source was read to its end, and its checksum was right. The next start notices a
// crash while the snapshots are written: see datadir.Dir.BeginImport.

// importData fills the tables from the source of Options.Import.
func (n *Node) importData(ctx context.Context) error {
	n.progress.begin("import")
	now := n.Now()
	from, err := n.opts.OpenImport(ctx)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	n.imported, err = importer.Run(ctx, &from, importer.Options{
		Name:          n.opts.Import,
		Commands:      n.opts.Commands,
		Slots:         n.Slots().Load(),
		Memory:        n.memory,
		NewTable:      func(number, keys int) *store.Table { return n.partitions[number].ReplaceTable(keys) },
		Now:           now,
		MaxValueBytes: n.opts.MaxValueBytes,
		Progress:      n.progress.set,
		Logger:        n.logger,
	})
	if err != nil {
		return err
	}
	for _, p := range n.Present() {
		first := statemachine.State{Term: p.Group().Term(), Index: importer.Index, Stamp: now}
		p.SetGroup(statemachine.NewGroup(n.opts.Commands, partition.GroupID(p.Number), first))
		p.Table.SetTime(now)
	}
	n.Versions.Observe(uint64(from.VersionOffset))
	return nil
}

// saveImported writes the first snapshot of each partition, and describes it in loaded as if it had been loaded.
func (r *restorer) saveImported(ctx context.Context, loaded []snapshot.Loaded) error {
	if err := r.dir.BeginImport(); err != nil {
		return err
	}
	r.progress.begin("snapshots")
	// With two writers for each CPU, some snapshots are compressed while others wait for the disk.
	writers := make(chan struct{}, 2*runtime.GOMAXPROCS(0))
	errs := make([]error, r.dir.Partitions)
	var all sync.WaitGroup
	for i, p := range r.partitions[:len(errs)] {
		writers <- struct{}{}
		all.Go(func() {
			defer func() { <-writers }()
			p.Group().SetConfiguration(raftgroup.Alone(r.dir.Node))
			errs[i] = r.files.WriteImported(ctx, p, &loaded[partition.GroupID(i)])
		})
	}
	all.Wait()
	return cmp.Or(errs...)
}

// endImport makes an import durable. The meta group must run, because it stores the version offset.
func (n *Node) endImport(ctx context.Context) error {
	if offset := uint64(n.VersionOffset()); offset > 0 {
		if err := n.Versions.Raise(ctx, offset); err != nil {
			return fmt.Errorf("import: %w", err)
		}
	}
	return n.dir.EndImport()
}

// ImportedLibraries returns the sources of the function libraries in the file of Options.Import.
// Call it after Load.
func (n *Node) ImportedLibraries() [][]byte { return n.imported }
