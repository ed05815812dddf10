package node

import (
	"context"
	"fmt"
	"log/slog"
	"runtime"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/metagroup"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/node/snapshots"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// restorer restores the data of the partitions and of the meta group when a node starts: first from
// snapshots, then from the records of the log.
type restorer struct {
	*disk
	opts       *Options
	logger     *slog.Logger
	partitions []*partition.Partition
	meta       *metagroup.Replica
	progress   *loadProgress
	files      *snapshots.Store
}

// loadSnapshots loads the snapshots of all groups: first the meta group, then the partitions.
func (r *restorer) loadSnapshots(ctx context.Context) ([]snapshot.Loaded, error) {
	groups := make([]uint32, len(r.partitions)+1)
	for i := range groups {
		groups[i] = uint32(i)
	}
	if err := snapshot.Clean(r.fs, r.dir.SnapshotDir()); err != nil {
		return nil, err
	}
	loaded, err := snapshot.LoadAll(ctx, r.fs, r.dir.SnapshotDir(), groups, snapshot.LoadOptions{
		Workers: runtime.GOMAXPROCS(0), ConcurrentSinks: true,
		Cluster: r.dir.Cluster, Partitions: uint32(r.dir.Partitions),
		Open:     r.openForLoad,
		Progress: r.progress.set,
	})
	if err != nil {
		return nil, err
	}
	for _, l := range loaded {
		for _, problem := range l.Problems {
			r.logger.Error("snapshot not used", "group", l.Group, "problem", problem.String())
		}
		state := statemachine.State{Term: l.Meta.Term, Index: l.Meta.Index, Stamp: l.Meta.Timestamp}
		if l.Group == 0 {
			if err := r.meta.Restore(state, l.Meta.State); err != nil {
				return nil, fmt.Errorf("%s: %w", l.Path, err)
			}
			r.files.SetNewest(0, l.Meta.Index)
			continue
		}
		p := r.partitions[l.Group-1]
		if !p.IsOpen() {
			continue
		}
		l.Meta.Group = l.Group // also if there is no snapshot
		g, err := partition.RestoreGroup(r.opts.Commands, l.Meta)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", l.Path, err)
		}
		p.SetGroup(g)
		if r.dir.Joined.IsZero() && len(p.Group().Configuration().Voters) == 0 && p.Number < r.dir.Partitions {
			p.Group().SetConfiguration(raftgroup.Alone(r.dir.Node))
		}
		r.files.SetNewest(l.Group, l.Meta.Index)
	}
	return loaded, nil
}

// openForLoad empties the partition's table, sets its size for the snapshot, and returns a function that
// stores entries. If a snapshot proves to be damaged during loading, it is called again, for an older
// one or for none.
func (r *restorer) openForLoad(m snapshot.Meta) (snapshot.Sink, error) {
	p := int(m.Group) - 1
	if p < 0 { // the meta group has no entries, only a state
		return func([]store.Entry) error { return nil }, nil
	}
	if p >= len(r.partitions) {
		return nil, fmt.Errorf("snapshot of group %d, but this data directory has %d partitions",
			m.Group, len(r.partitions))
	}
	r.partitions[p].Open()
	t := r.partitions[p].ReplaceTable(int(m.Entries))
	t.SetTime(m.Timestamp)
	return t.LoadAll, nil
}

// recovering returns the parameters for the recovery of each group.
func (r *restorer) recovering(loaded []snapshot.Loaded) []*recoveringGroup {
	floors := r.dir.LowWatermarks()
	groups := make([]*recoveringGroup, len(loaded))
	for i := range loaded {
		group := loaded[i].Group
		groups[i] = newRecoveringGroup(&loaded[i], floors[group], group == 0 && r.alone())
		if group == 0 {
			groups[i].Apply, groups[i].Reset = r.meta.Replay, r.meta.Reset
			continue
		}
		p := r.partitions[group-1]
		groups[i].Apply, groups[i].Reset = p.Replay, func() {
			p.Reset()
			r.files.SetNewest(group, 0)
		}
	}
	return groups
}

// alone reports whether no other node has ever relied on this one, according to FLOORS and the newest
// snapshot of the meta group.
func (r *restorer) alone() bool {
	view := r.meta.View()
	return !r.dir.Clustered() && (view == nil || len(view.Members) == 1)
}
