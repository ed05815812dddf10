package node

import (
	"context"
	"errors"
	"fmt"

	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/partition"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
)

// findRecentChildren finds the partitions that were split off, but whose split is in none of the newest snapshots.
//
// After a crash during a split, the parent's snapshot and log still have the keys of the child's snapshot, and
// a container may not have room for both. So loadSnapshots only verifies the child's file. The replay loads it when it
// reaches the child's entries, after the parent has dropped the keys.
//
// The result also has the children whose parents are on other nodes. That only costs a second reading of their files.
func (r *recovery) findRecentChildren(groups []uint32) error {
	candidates, err := snapshot.Choose(r.opts.FS, r.dir.SnapshotDir(), groups)
	if err != nil {
		return err
	}
	r.recentChildren = map[uint32]bool{}
	for _, group := range groups[r.dir.Partitions:] {
		r.recentChildren[group] = true
	}
	for _, c := range candidates {
		if len(c.Files) == 0 {
			continue
		}
		for _, split := range r.splitsIn(c.Files[0].Path) {
			delete(r.recentChildren, partition.GroupID(split.Into))
		}
	}
	return nil
}

// splitsIn returns the splits that a snapshot has applied. It leaves it to loadSnapshots to report a damaged file.
func (r *recovery) splitsIn(path string) (splits []command.Split) {
	_, _ = snapshot.Load(r.opts.FS, path, func(m snapshot.Meta) (snapshot.Sink, error) {
		if g, err := partition.RestoreGroup(nil, m); err == nil {
			splits = g.Splits()
		}
		return nil, errors.New("the entries are not needed")
	})
	return splits
}

// postponedLoads returns a function for each snapshot that loadSnapshots has only verified, by group.
func (r *recovery) postponedLoads(ctx context.Context) map[uint32]func() error {
	loads := map[uint32]func() error{}
	for group := range r.recentChildren {
		if r.loaded[group].Path != "" {
			loads[group] = func() error { return r.loadVerified(ctx, group) }
		}
	}
	return loads
}

// loadRemaining loads the postponed snapshots of the groups without entries in the log, if the node keeps them.
func (r *recovery) loadRemaining(loads map[uint32]func() error) error {
	for group, load := range loads {
		if status := r.describe().StatusOf(r.groups[group]); status == statusAbsent || status == statusDamaged {
			continue
		}
		if err := load(); err != nil {
			return err
		}
	}
	return nil
}

// loadVerified fills the table of a group from the snapshot that loadSnapshots has chosen. It is too late to fall back
// on an older one.
func (r *recovery) loadVerified(ctx context.Context, group uint32) error {
	delete(r.recentChildren, group)
	loaded, err := snapshot.LoadAll(ctx, r.opts.FS, r.dir.SnapshotDir(), []uint32{group}, snapshot.LoadOptions{
		Workers: r.workers(), ConcurrentSinks: true, Open: r.openForLoad,
	})
	if want := r.loaded[group].Path; err == nil && loaded[0].Path != want {
		return fmt.Errorf("%s could not be read a second time (%v); check the disk, and start again",
			want, loaded[0].Problems)
	}
	return err
}
