package node

import (
	"cmp"
	"context"
	"fmt"
	"runtime"

	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/node/datadir"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// recovery restores the partitions and the meta group from a data directory: first from their snapshots, then from
// the records of the log. Node.load calls its steps in order. It exists only during a start.
type recovery struct {
	*Node
	partitions []*partition.Partition // all partitions of the node
	libraries  [][]byte               // the sources of the imported function libraries
	// salvages is set for "vega-server recover", which also needs the copies that a start would discard.
	salvages bool

	// The results of the steps. The index of both slices is the group.
	loaded         []snapshot.Loaded
	groups         []*datadir.GroupRecovery
	recentChildren map[uint32]bool // by group: see findRecentChildren
	replayed       int64           // approximate bytes of the log's records that no snapshot contains
}

func (n *Node) newRecovery() *recovery { return &recovery{Node: n, partitions: n.set.Partitions()} }

// workers returns the number of goroutines that load data. Each has a few MiB of buffers, so a small node does not use
// all CPUs of a large machine.
func (r *recovery) workers() int {
	const limitPerWorker = 64 << 20
	workers := int64(runtime.GOMAXPROCS(0))
	if limit := r.set.Memory.Limit(); limit > 0 {
		workers = min(workers, max(limit/limitPerWorker, 2))
	}
	return int(workers)
}

// loadSnapshots loads the snapshots of all groups: first the meta group, then the partitions.
func (r *recovery) loadSnapshots(ctx context.Context) (err error) {
	r.progress.begin("snapshots")
	groups := make([]uint32, len(r.partitions)+1)
	for i := range groups {
		groups[i] = uint32(i)
	}
	if err := snapshot.Clean(r.opts.FS, r.dir.SnapshotDir()); err != nil && !datadir.IsReadOnly(err) {
		return err
	}
	if !r.salvages {
		if err := r.findRecentChildren(groups[1:]); err != nil {
			return err
		}
	}
	r.loaded, err = snapshot.LoadAll(ctx, r.opts.FS, r.dir.SnapshotDir(), groups, snapshot.LoadOptions{
		Workers: r.workers(), ConcurrentSinks: true,
		Cluster: r.dir.Cluster, Partitions: uint32(r.dir.Partitions),
		Open:     r.openForLoad,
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
		l.Meta.Group = l.Group // also if there is no snapshot
		g, err := partition.RestoreGroup(r.opts.Commands, l.Meta)
		if err != nil {
			return fmt.Errorf("%s: %w", l.Path, err)
		}
		p.SetGroup(g)
		if r.dir.Joined.IsZero() && len(g.Configuration().Voters) == 0 && p.Number < r.dir.Partitions {
			g.SetConfiguration(raftgroup.Alone(r.dir.Node))
		}
		r.files.SetNewest(l.Group, l.Meta.Index)
	}
	return nil
}

// openForLoad empties the partition's table, sets its size for the snapshot, and returns a function that
// stores entries. If a snapshot proves to be damaged during loading, it is called again, for an older
// one or for none.
func (r *recovery) openForLoad(m snapshot.Meta) (snapshot.Sink, error) {
	p := int(m.Group) - 1
	if p < 0 { // the meta group has no entries, only a state
		return discardEntries, nil
	}
	if p >= len(r.partitions) {
		return nil, fmt.Errorf("snapshot of group %d, but this data directory has %d partitions",
			m.Group, len(r.partitions))
	}
	r.partitions[p].Open()
	t := r.partitions[p].ReplaceTable(int(m.Entries))
	t.SetTime(m.Timestamp)
	if r.recentChildren[m.Group] {
		return discardEntries, nil
	}
	return t.LoadAll, nil
}

func discardEntries([]store.Entry) error { return nil }

// prepareGroups starts the recovery of each group from its loaded snapshot.
func (r *recovery) prepareGroups() {
	marks := r.dir.LowWatermarks()
	for _, loaded := range r.loaded {
		group := loaded.Group
		g := datadir.RecoverGroup(&loaded, marks[group], r.alone() && (group == 0 || r.onlyReplica(group)))
		r.groups = append(r.groups, g)
		if group == 0 {
			g.Apply = r.meta.Replay
			g.Reset = r.meta.Reset
			continue
		}
		p := r.partitions[group-1]
		g.Apply = p.Replay
		g.Reset = func() {
			p.Locked(func(*statemachine.Group) { p.Reset() })
			r.files.SetNewest(group, 0)
		}
	}
}

// alone reports whether no other node has ever relied on this one, according to FLOORS and the newest
// snapshot of the meta group.
func (r *recovery) alone() bool {
	view := r.meta.View()
	return !r.dir.HadPeers() && (view == nil || len(view.Members) == 1)
}

// replayLog opens the log with these options, and applies its records on top of the snapshots. Then it calls check,
// which looks for incomplete groups. For a directory from datadir.OpenCopy, the log is nil.
func (r *recovery) replayLog(ctx context.Context, o wal.Options, check func() error) (*wal.Log, error) {
	const recordOverhead = 32 // the approximate size of a record without its payload
	r.prepareGroups()
	replayer := newReplayer(r.groups, r.partitions, r.sideloaded, r.workers())
	replayer.postponed = r.postponedLoads(ctx)
	replayer.salvages = r.salvages
	o.FS = r.opts.FS
	o.Dir = r.dir.LogDir()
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
	if datadir.IsReadOnly(err) { // the log was read to its end, and then could not be opened for appends
		err = nil
	}
	err = cmp.Or(err, replayer.finish())
	if err == nil {
		err = check()
	}
	if err == nil {
		err = r.loadRemaining(replayer.postponed)
	}
	if err == nil {
		return log, nil
	}
	if log != nil {
		log.Close()
	}
	return nil, fmt.Errorf("recover the log in %s: %w", o.Dir, err)
}

// isRaft reports whether the log has a Raft replica of a group.
func (r *recovery) isRaft(group uint32) bool {
	_, raft := r.groups[group].Raft()
	return raft
}

// addSplits adds the partitions that splits have created to the table of slots. A standalone node has such
// partitions if it was recovered from the last copy of a cluster.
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
