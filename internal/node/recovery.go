package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/copies/importer"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// recovery restores the partitions and the meta group from a data directory, by loading their
// snapshots and then replaying the log. Node.load calls its steps in order. A recovery exists only
// during startup.
//
// All groups share one log. Group 0 is the meta group, and group i+1 is partition i.
type recovery struct {
	*Node
	partitions []*partition.Partition // all of the node's partitions
	imported   importer.Source        // zero unless the node has imported its data
	// salvaging is true for "vega-server recover", which also needs the replicas that a normal
	// startup would discard.
	salvaging bool
	dropper   *dropper // nil unless salvaging
	memory    recoveryMemory

	// These fields hold the results of the steps. Both slices are indexed by group number.
	loaded   []snapshot.Loaded
	groups   []*datadir.GroupRecovery
	replayed int64 // approximate size of the log records not covered by snapshots
}

func (n *Node) newRecovery() *recovery { return &recovery{Node: n, partitions: n.set.Partitions()} }

// workers returns the number of goroutines to use for loading data. Each needs a few MiB of
// buffers, so a node with a low memory limit does not use all the CPUs of a large machine.
func (r *recovery) workers() int {
	const limitPerWorker = 64 << 20
	workers := int64(runtime.GOMAXPROCS(0))
	if limit := r.set.Memory.Limit(); limit > 0 {
		workers = min(workers, max(limit/limitPerWorker, 2))
	}
	return int(workers)
}

// loadSnapshots loads the snapshots of all groups, starting with the meta group and followed by the
// partitions.
func (r *recovery) loadSnapshots(ctx context.Context) (err error) {
	r.progress.begin("snapshots")
	groups := make([]uint32, len(r.partitions)+1)
	for i := range groups {
		groups[i] = uint32(i)
	}
	if err := snapshot.Clean(r.opts.FS, r.dir.SnapshotDir()); err != nil && !datadir.IsReadOnly(err) {
		return err
	}
	r.memory.set = r.set
	r.memory.tables = make([]tableState, len(r.partitions))
	if !r.salvaging {
		r.memory.budget = r.set.Memory.Budget()
	}
	r.loaded, err = snapshot.LoadAll(ctx, r.opts.FS, r.dir.SnapshotDir(), groups, snapshot.LoadOptions{
		Workers: r.workers(), ConcurrentSinks: true,
		Cluster: r.dir.Cluster, Partitions: uint32(r.dir.Partitions),
		Open:     r.openForLoad,
		Reserve:  r.memory.reserveValue,
		Progress: r.progress.set,
	})
	if err != nil {
		return err
	}
	for _, l := range r.loaded {
		for _, problem := range l.Problems {
			r.opts.Logger.Error("snapshot not used", "group", l.Group, "problem", problem.String())
		}
		if l.Group == 0 {
			if err := r.meta.Restore(partition.StateOf(l.Meta), l.Meta.State); err != nil {
				return fmt.Errorf("%s: %w", l.Path, err)
			}
			r.files.SetNewest(0, l.Meta.Index)
			continue
		}
		p := r.partitions[l.Group-1]
		if !p.IsOpen() {
			continue
		}
		l.Meta.Group = l.Group // needed even if there is no snapshot
		g, err := partition.RestoreGroup(r.opts.Commands, l.Meta)
		if err != nil {
			return fmt.Errorf("%s: %w", l.Path, err)
		}
		p.SetGroup(g)
		// On the node that founded the cluster, an initial partition starts with this node as its
		// only voter.
		if r.dir.Joined.IsZero() && len(g.Configuration().Voters) == 0 && p.Number < r.dir.Partitions {
			g.SetConfiguration(raftgroup.Alone(r.dir.Node))
		}
		r.files.SetNewest(l.Group, l.Meta.Index)
	}
	return nil
}

// openForLoad replaces a partition's table with an empty table that is sized for the snapshot, and
// returns a function that stores entries in it. If a snapshot turns out to be corrupt during
// loading, openForLoad is called again, either for an older snapshot or for an empty state.
func (r *recovery) openForLoad(m snapshot.Meta) (snapshot.Sink, error) {
	p := int(m.Group) - 1
	if p < 0 { // the meta group has a state but no entries
		return discardEntries, nil
	}
	if p >= len(r.partitions) {
		return nil, fmt.Errorf("snapshot of group %d, but this data directory has %d partitions",
			m.Group, len(r.partitions))
	}
	// Index 0 means that there is no snapshot file from which the table could be reloaded.
	if m.Index == 0 {
		return r.memory.open(r.partitions[p], m, pinned), nil
	}
	return r.memory.open(r.partitions[p], m, reloadable), nil
}

// useSnapshot ensures that a partition's table contains its snapshot, reloading the file if it was
// unloaded to save memory, and pins the table in memory. If reloading fails, it is too late to fall
// back to an older snapshot.
func (r *recovery) useSnapshot(ctx context.Context, group uint32) error {
	p := r.partitions[group-1]
	if r.memory.pin(p) != unloaded {
		return nil
	}
	loaded, err := snapshot.LoadAll(ctx, r.opts.FS, r.dir.SnapshotDir(), []uint32{group}, snapshot.LoadOptions{
		Workers: r.workers(), ConcurrentSinks: true,
		Open:     func(m snapshot.Meta) (snapshot.Sink, error) { return r.memory.open(p, m, pinned), nil },
		Reserve:  r.memory.reserveValue,
		Progress: func(_, _ int64) { r.progress.done.Add(1) }, // show peers that startup is progressing
	})
	if want := r.loaded[group].Path; err == nil && loaded[0].Path != want {
		return fmt.Errorf("%s could not be read a second time (%v); check the disk and restart the node",
			want, loaded[0].Problems)
	}
	return err
}

// useRemainingSnapshots calls useSnapshot for every replica that the node is going to retain.
func (r *recovery) useRemainingSnapshots(ctx context.Context) error {
	for _, g := range r.groups[1:] {
		if status := r.describe().StatusOf(g); status == statusAbsent || status == statusCorrupt {
			continue
		}
		if err := r.useSnapshot(ctx, g.Group()); err != nil {
			return err
		}
	}
	return r.memory.reserve(0)
}

func discardEntries([]store.Entry) error { return nil }

// prepareGroups initializes the recovery state of each group from its loaded snapshot.
func (r *recovery) prepareGroups() {
	for _, loaded := range r.loaded {
		group := loaded.Group
		g := datadir.RecoverGroup(&loaded, r.dir.Reached(group), r.alone() && (group == 0 || r.onlyReplica(group)))
		r.groups = append(r.groups, g)
		if group == 0 {
			g.Apply = func(e raftgroup.Entry) error { return r.meta.Replay(r.dropper.filter(nil, e)) }
			g.Reset = r.meta.Reset
			continue
		}
		p := r.partitions[group-1]
		g.Apply = func(e raftgroup.Entry) error {
			if err := r.memory.reserve(int64(len(e.Payload))); err != nil {
				return err
			}
			return p.Replay(r.dropper.filter(p, e))
		}
		g.Reset = func() {
			p.Locked(func(*statemachine.Group) { p.Reset() })
			r.files.SetNewest(group, 0)
		}
	}
}

// alone reports whether no other node has ever relied on this one, judging by the data directory's
// HadPeers marker and the meta group's newest snapshot.
func (r *recovery) alone() bool {
	view := r.meta.View()
	return !r.dir.HadPeers() && (view == nil || len(view.Members) == 1)
}

// replayLog opens the log with the options o and applies its records on top of the snapshots. It
// then calls check, which should look for incomplete groups. If the directory was opened with
// datadir.OpenCopy, the returned log is nil.
func (r *recovery) replayLog(ctx context.Context, o wal.Options, check func() error) (*wal.Log, error) {
	const recordOverhead = 32 // approximate size of a record without its payload
	r.prepareGroups()
	replayer := newReplayer(r.groups, r.set, r.sideloaded, r.workers())
	replayer.useSnapshot = func(group uint32) error { return r.useSnapshot(ctx, group) }
	for _, l := range r.loaded[1:] {
		if l.Path != "" {
			replayer.unusedSnapshots[l.Group] = l.Meta.Index
		}
	}
	replayer.sideloads.Reserve = r.memory.reserve
	replayer.salvaging = r.salvaging
	replayer.dropper = r.dropper
	o.FS = r.opts.FS
	o.Dir = r.dir.LogDir()
	o.Extent = r.dir.LogExtent(r.loaded)
	o.ReserveMemory = r.memory.reserve
	log, err := wal.Open(o, func(rec wal.Record) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		r.progress.done.Add(int64(len(rec.Payload)))
		inSnapshot := rec.Index > 0 && int(rec.Group) < len(r.loaded) && rec.Index <= r.loaded[rec.Group].Meta.Index
		if !inSnapshot {
			r.replayed += int64(len(rec.Payload)) + recordOverhead
		}
		return replayer.add(&rec)
	})
	// A read-only error means that the whole log was replayed, and only opening it for appending
	// failed.
	if datadir.IsReadOnly(err) {
		err = nil
	}
	err = cmp.Or(err, replayer.finish())
	// If the data did not fit, the replay was only a dry run that measured its size (see
	// recoveryMemory).
	if err == nil && r.memory.err() == nil { // a dry run must not quarantine replicas
		err = check()
	}
	if err == nil {
		err = r.useRemainingSnapshots(ctx)
	}
	if err == nil {
		err = r.memory.err()
	}
	if err == nil {
		if r.set.Memory.Over() {
			r.memory.budget.Stretch(0) // a running node needs more free memory than recovery does
		}
		return log, nil
	}
	if log != nil {
		log.Close()
	}
	if errors.Is(err, ErrDataDoesNotFit) {
		return nil, err
	}
	return nil, fmt.Errorf("recover the log in %s: %w", o.Dir, err)
}

// isRaft reports whether the log contains a Raft replica of the group.
func (r *recovery) isRaft(group uint32) bool {
	_, raft := r.groups[group].Raft()
	return raft
}

// addSplits adds the partitions that were created by splits to the slot table. Even a standalone
// node can have such partitions, if its directory was created by RecoverLastCopy.
func (r *recovery) addSplits() error {
	for _, p := range r.partitions {
		for _, split := range p.Group().Splits() {
			if _, err := r.set.AddSplit(split); err != nil {
				return err
			}
		}
		if !r.opts.hasPeerAddr() && r.onlyReplica(partition.GroupID(p.Number)) {
			p.SetMode(partition.ModeStandalone)
		}
	}
	return nil
}
