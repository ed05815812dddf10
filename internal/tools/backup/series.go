package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

const (
	// seriesLayout is the name of a backup in a series: the time of its start in UTC. Names sort by time.
	seriesLayout = "2006-01-02T150405Z"
	// abandonedAfter is the age at which an incomplete backup is removed from a series that has no lock.
	// A younger one may belong to another process that is still writing it.
	abandonedAfter = 7 * 24 * time.Hour
)

// ErrRunning means that another process is writing a backup into the same series.
var ErrRunning = errors.New("another backup into this directory is running")

// TakeNext writes a backup into a new folder in dir, which is named after the current time.
// After that it removes the oldest complete backups of the same cluster, so that keep of them are
// left; keep is at least 1. If the backup fails, all complete backups stay. Incomplete ones, which
// earlier calls left behind, are removed first; if dir has no lock, only after a week. TakeNext never
// changes other files in dir.
//
// If only the removal fails, TakeNext returns the new backup and an error.
func TakeNext(ctx context.Context, db Cluster, dir Folder, keep int, o Options) (next Folder, m *Manifest, err error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	o.Resume = false
	now := o.Now().UTC()
	next = dir.Sub(now.Format(seriesLayout))
	if _, err := dir.Make(); err != nil {
		return next, nil, fmt.Errorf("make %s: %w", dir, err)
	}
	mayBeRunning := func(time.Time) bool { return false }
	switch lock, err := dir.Lock(); {
	case errors.Is(err, errors.ErrUnsupported):
		mayBeRunning = func(begun time.Time) bool { return now.Sub(begun) < abandonedAfter }
	case errors.Is(err, vfs.ErrLocked):
		return next, nil, fmt.Errorf("%s: %w", dir, ErrRunning)
	case err != nil:
		return next, nil, err
	default:
		defer lock.Close()
	}
	if err := removeIncomplete(dir, mayBeRunning); err != nil {
		return next, nil, err
	}
	if m, err = Take(ctx, db, next, o); err != nil {
		return next, nil, err
	}
	if err := removeOld(dir, m.ClusterID, max(keep, 1)); err != nil {
		return next, m, fmt.Errorf("the new backup is complete, but an old one could not be removed: %w", err)
	}
	return next, m, nil
}

// seriesMember is a folder that TakeNext has named.
type seriesMember struct {
	dir   Folder
	begun time.Time
}

// series returns the backups in dir, complete or not, the oldest first.
func series(dir Folder) (members []seriesMember, err error) {
	names, err := dir.List()
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", dir, err)
	}
	for _, name := range names {
		if at, err := time.Parse(seriesLayout, name); err == nil && at.Format(seriesLayout) == name {
			members = append(members, seriesMember{dir.Sub(name), at})
		}
	}
	return members, nil
}

// removeIncomplete removes what interrupted calls left behind.
func removeIncomplete(dir Folder, mayBeRunning func(begun time.Time) bool) error {
	members, err := series(dir)
	if err != nil {
		return err
	}
	for _, member := range members {
		if mayBeRunning(member.begun) {
			continue
		}
		st, err := look(member.dir)
		if err == nil && (st == incomplete || st == nothing) {
			err = remove(member.dir)
		}
		if err != nil && !errors.Is(err, ErrNotEmpty) {
			return err
		}
	}
	return nil
}

// removeOld removes all complete backups of a cluster except the newest ones. A backup that it
// cannot read stays: it may be damaged or of a newer version, and a person should decide.
func removeOld(dir Folder, clusterID string, keep int) error {
	members, err := series(dir)
	if err != nil {
		return err
	}
	for _, member := range slices.Backward(members) {
		b, err := Open(member.dir)
		if err != nil || b.ClusterID != clusterID {
			continue
		}
		if keep > 0 {
			keep--
			continue
		}
		if err := remove(member.dir); err != nil {
			return err
		}
	}
	return nil
}

// remove removes a backup, or returns ErrNotEmpty if there are other files in its folder. First
// it marks the backup as incomplete, and it removes the mark last. So after a crash in between,
// the rest cannot be mistaken for a backup, and a later call of removeIncomplete finds it.
func remove(dir Folder) error {
	names, err := dir.List()
	if err != nil {
		return err
	}
	for _, name := range names {
		if !ours(name) {
			return fmt.Errorf("%s %w without the backup: it also contains %s", dir, ErrNotEmpty, name)
		}
	}
	if slices.Contains(names, manifestName) {
		if err := dir.Rename(manifestName, partialName); err != nil {
			return err
		}
	}
	for _, name := range names {
		if name == manifestName || name == partialName {
			continue
		}
		if err := dir.Remove(name); err != nil {
			return err
		}
	}
	if err := dir.Remove(partialName); err != nil {
		return err
	}
	return dir.Delete()
}

// ours reports whether Take creates files of this name.
func ours(name string) bool {
	name = strings.TrimSuffix(name, tmpSuffix)
	return name == manifestName || name == partialName ||
		(strings.HasPrefix(name, "partition-") && strings.HasSuffix(name, ".snap"))
}
