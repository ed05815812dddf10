package node

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/cluster/meta"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/salvage"
	"github.com/prakashpandey/vegadb/internal/node/sideload"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// lastCopyWriter implements the writing half of disaster recovery (see RecoverLastCopy). It
// executes a salvage.Plan, which names the surviving replica to use for each partition, by loading
// the old directories one at a time and writing a snapshot of each chosen replica to a new
// directory. If dir is nil, it performs a dry run that only counts the keys.
type lastCopyWriter struct {
	opts   Options
	plan   *salvage.Plan
	report *LastCopy
	dir    *datadir.Dir
	log    *wal.Log

	versionOffset wire.VersionOffset // for the new cluster
}

// create creates a new data directory at path and writes the recovered data to it.
func (w *lastCopyWriter) create(ctx context.Context, path string) (err error) {
	o := &w.opts
	old := w.report.Sources[0].dir
	w.dir, err = datadir.Open(o.FS, path, datadir.Want{
		Partitions: old.Partitions, Former: old.Cluster, Rand: o.Rand, Now: o.Clock,
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.dir.Close()) }()
	w.log, err = wal.Open(wal.Options{
		FS: o.FS, Dir: w.dir.LogDir(), Clock: o.Clock, Logger: o.Logger,
		OnDurable: func(uint64) {}, OnFatal: func(error) {}, // Close reports the error
	}, func(wal.Record) error { return nil })
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, w.log.Close()) }()
	if err := w.dir.MarkInUse(); err != nil {
		return err
	}
	w.report.NewCluster = w.dir.Cluster.String()
	return w.copyAll(ctx)
}

// copyAll copies each partition from the source that the plan chose for it. The meta group and the
// lost partitions do not need a source, so they are written together with the first source's
// partitions.
func (w *lastCopyWriter) copyAll(ctx context.Context) error {
	for i, source := range w.report.Sources {
		numbers := source.Supplies
		if i == 0 {
			numbers = slices.Concat(w.report.Missing, numbers)
		} else if len(numbers) == 0 {
			continue
		}
		err := source.load(ctx, w.opts, func(r *recovery, _ *salvage.Directory) error {
			// Go in descending order, because a partition may need keys from its parent, which has
			// a lower number.
			for _, number := range slices.Backward(numbers) {
				if err := w.prepare(r, r.partitions[number]); err != nil {
					return err
				}
				table := r.partitions[number].Table
				// Keys that hold search index definitions are internal and are not counted.
				w.report.Keys += int64(table.Len() - len(table.WithDefinitions(database.All)))
			}
			if w.dir == nil {
				return nil
			}
			return w.write(ctx, r, numbers, i == 0)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// prepare fills a partition from the chosen replica with exactly the keys that belong to its slots.
// It also commits or aborts the replica's prepared transaction, according to the plan.
//
// The surviving replicas may disagree about splits. For example, suppose that partition 0 has moved
// the upper half of its hash slots to partition 1, but the only surviving data is a replica of
// partition 0 from before the split. That replica is then chosen for both. Preparing partition 1
// copies the upper half out of it, and preparing partition 0 afterward deletes those keys.
func (w *lastCopyWriter) prepare(r *recovery, p *partition.Partition) error {
	choice := w.plan.Partitions[p.Number]
	// The chosen replica may belong to an ancestor of p that missed the split that created p. If
	// there is no replica at all, p starts empty.
	hasOwnCopy := choice.Copy != nil && choice.Partition == p.Number
	if !hasOwnCopy {
		p.Reset()
	}
	from := p
	if choice.Copy != nil {
		from = r.partitions[choice.Partition]
		if err := from.Group().LeaveTransactions(from.Table, w.plan.Commits[choice.Pending]); err != nil {
			return err
		}
	}
	// If the replica's slot range differs from the plan's, narrow its replicated state as if it had
	// applied the missing splits.
	first, last := w.plan.Slots.Range(p.Number)
	if splits := w.plan.Layout.SplitsOf(p.Number); !hasOwnCopy || !slices.Equal(splits, choice.Splits) {
		g, err := from.Group().Narrowed(partition.GroupID(p.Number), last, splits)
		if err != nil {
			return err
		}
		p.SetGroup(g)
	}
	// Either drop the keys that splits have moved out of p, or copy p's keys from its ancestor.
	if from == p {
		return p.Splits.DropMoved(p.Table, p.Group().Moved(), noPause)
	}
	// A fork is a view of the ancestor's keys from slot first onward, from which Fill copies.
	f := from.Splits.NewFork(command.Split{At: first}, p.Group(), from.Table, r.set.Memory)
	defer f.View.Close()
	return f.Fill(p.Table, noPause)
}

// write writes snapshots of the given partitions, which prepare must already have processed. If
// withMeta is true, it also writes the meta group's snapshot.
func (w *lastCopyWriter) write(ctx context.Context, r *recovery, numbers []int, withMeta bool) error {
	// All sideloaded values are already in the tables, so the new directory does not need separate
	// files for them.
	files := snapshots.NewStore(snapshots.StoreOptions{
		FS: w.opts.FS, Dir: w.dir, Partitions: r.set, Meta: r.meta, Sideloaded: sideload.New(),
		Memory: r.set.Memory, Keep: 1, Clock: w.opts.Clock,
	})
	files.Begin(w.log, nil, 0)
	self := raftgroup.Alone(w.dir.Node)
	for _, number := range numbers {
		p := r.partitions[number]
		p.Group().SetConfiguration(self)
		if _, err := files.Write(ctx, p); err != nil {
			return err
		}
	}
	if !withMeta {
		return nil
	}
	state := w.nextMetaState(r.dir.Node)
	if state == nil {
		return nil // the node will create the state at its first startup
	}
	r.meta.Bootstrap(state, self)
	return files.WriteMeta(ctx)
}

// nextMetaState returns the meta state, which describes the members and the placement of
// partitions, for the new cluster. Its only member takes the place of an old node, and the
// settings, users and functions are carried over. It returns nil if no old state survived.
func (w *lastCopyWriter) nextMetaState(predecessor ring.NodeID) *meta.State {
	old := w.plan.State()
	if old == nil {
		return nil
	}
	member := *cmp.Or(old.Member(predecessor), &old.Members[0])
	member.ID = w.dir.Node
	state := meta.Bootstrap(w.dir.Cluster, member, len(w.plan.Layout), old.Replicas)
	for i, from := range w.plan.Layout {
		state.Placements[i].From = from
	}
	state.Settings = old.Settings
	state.StartVersionsAt(uint64(w.versionOffset))
	state.Scripts = old.Scripts
	state.DropSafeguards() // a single node must be able to accept writes
	state.UsersDoc = old.UsersDoc
	state.UsersRevision = old.UsersRevision
	if old.Libraries != nil {
		// The revision is the log index of the initial state.
		state.Libraries = &meta.Libraries{Revision: 1, All: old.Libraries.All}
	}
	return state
}
