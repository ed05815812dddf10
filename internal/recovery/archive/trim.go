package archive

import (
	"context"
	"errors"
	"slices"

	"github.com/prakashpandey/vegadb/internal/changelog"
)

// This file implements retention. The horizon is the oldest time that must remain restorable. A
// restore starts from a base snapshot and replays the records after it, so each partition keeps its
// newest usable base snapshot from before the horizon. Everything that precedes that snapshot is
// deleted.
//
// For example, with base snapshots from Monday, Wednesday and Friday and a horizon of Thursday,
// Wednesday's snapshot is needed to restore Thursday's state. Only Monday's snapshot and the
// records up to Wednesday's are deleted.

// trimState holds the objects of one partition while trim decides which of them have expired.
type trimState struct {
	listing
	old    []Base           // bases from before the horizon, oldest first
	newest changelog.Cursor // position of the newest base of any age
}

// trim deletes the objects that are not needed to restore t, the cluster's own branch of history,
// to any time from horizon on. The horizon is in Unix milliseconds. trim also deletes the expired
// progress reports of branches that were abandoned after a fork.
//
// It is safe for several nodes to run trim concurrently, and for trim to be interrupted at any
// point.
func (s store) trim(ctx context.Context, t *timeline, reports []*report, horizon int64) error {
	for _, r := range reports {
		if r.Abandoned && r.Time < horizon {
			if err := s.remove(r.path()); err != nil {
				return err
			}
		}
	}
	count, err := s.partitions()
	if err != nil {
		return err
	}
	all := make([]trimState, count)
	err = forEach(ctx, count, func(i int) error { return s.loadTrimState(i, t.heads[i], horizon, &all[i]) })
	if err != nil {
		return err
	}
	dropUnusable(all)
	for _, a := range all {
		if n := len(a.old); n > 0 {
			if err := s.trimBefore(ctx, &a.old[n-1], a.listing); err != nil {
				return err
			}
		}
	}
	return errors.Join(s.trimRevisions(ctx, t, functionsDir), s.trimRevisions(ctx, t, setupDir))
}

// trimRevisions deletes the outdated objects in functionsDir or setupDir.
func (s store) trimRevisions(ctx context.Context, t *timeline, dir string) error {
	revisions, err := s.revisions(dir)
	if err != nil {
		return err
	}
	const spare = 1 // a reader may still need the previous revision
	needed := t.newest(dir)
	oldest := slices.IndexFunc(revisions, func(path string) bool { return slices.Contains(needed, path) })
	// Delete the objects that precede the oldest needed revision, except for the spare.
	// If no needed revision is stored, the count is negative and nothing is deleted.
	return forEach(ctx, oldest-spare, func(i int) error { return s.remove(revisions[i]) })
}

// loadTrimState lists a partition's objects into a. It downloads the descriptors of the usable base
// snapshots that precede the horizon, and of the newest one.
func (s store) loadTrimState(partition int, own head, horizon int64, a *trimState) (err error) {
	a.listing, err = s.list(partition, head{}) // include objects from abandoned timelines
	if err != nil {
		return err
	}
	for i, name := range a.bases {
		// A base snapshot is usable if it is on this cluster's timeline and its data file exists.
		usable := own.Lineage.At(name.file.index) == name.file.timeline && slices.Contains(a.snapshots, name.file)
		if (name.at > horizon && i < len(a.bases)-1) || !usable {
			continue
		}
		base, err := s.getBase(partition, name)
		if isLost(err) {
			continue
		}
		if err != nil {
			return err
		}
		a.newest = base.Cursor
		if name.at <= horizon {
			a.old = append(a.old, base)
		}
	}
	return nil
}

// dropUnusable shortens each partition's list of old base snapshots until the last one is certain
// to be a valid starting point for a restore. A snapshot is not valid in two cases:
//
//   - A partition that was split off before the snapshot (see Base.Children) has no old base
//     snapshot. The child's keys can then only be rebuilt from an earlier snapshot of its parent.
//   - The snapshot includes part of a cross-partition transaction, and the archive might be missing
//     the other parts. Base.Needs lists the positions that the other partitions must have reached.
//
// Removing one snapshot can invalidate its parent's, so the loop runs until nothing changes.
func dropUnusable(all []trimState) {
	missingBase := func(child int) bool { return child >= len(all) || len(all[child].old) == 0 }
	unmet := func(need changelog.Cursor) bool {
		return need.Partition >= len(all) || !Reaches(all[need.Partition].newest, need)
	}
	for dropped := true; dropped; {
		dropped = false
		for i := range all {
			a := &all[i]
			n := len(a.old)
			if n > 0 && (slices.ContainsFunc(a.old[n-1].Children, missingBase) ||
				slices.ContainsFunc(a.old[n-1].Needs, unmet)) {
				a.old = a.old[:n-1]
				dropped = true
			}
		}
	}
}

// trimBefore deletes the partition's base snapshots and records that precede keep. It deletes the
// snapshots first, so that an interruption never leaves a snapshot without the records that follow
// it.
func (s store) trimBefore(ctx context.Context, keep *Base, stored listing) error {
	partition := keep.Partition
	var paths []string
	for _, b := range stored.bases {
		if b.file.index < keep.Index {
			paths = append(paths, basePath(partition, b))
		}
	}
	for _, f := range stored.snapshots {
		if f.index < keep.Index {
			paths = append(paths, basePath(partition, f))
		}
	}
	for _, path := range paths {
		if err := s.remove(path); err != nil {
			return err
		}
	}
	for i, c := range stored.chapters {
		if c.start > keep.Index {
			break
		}
		objects, err := s.listChapter(partition, head{}, c)
		if err != nil {
			return err
		}
		listed := len(objects)
		objects = slices.DeleteFunc(objects, func(o object) bool { return o.last > keep.Index })
		if err := forEach(ctx, len(objects), func(i int) error { return s.remove(objects[i].path(partition)) }); err != nil {
			return err
		}
		// Remove a chapter (a directory of record objects) that is now empty, unless it is the last
		// one, which may still be receiving uploads.
		if len(objects) == listed && i < len(stored.chapters)-1 {
			// This may fail if an interrupted upload left a temporary file behind.
			_ = s.chapter(partition, c).Delete()
		}
	}
	return nil
}
