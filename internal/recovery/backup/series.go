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

// This file manages a series: a folder of scheduled backups, each in a subfolder named after its
// start time, from which the oldest backups are removed as new ones are added.

const (
	// seriesLayout is the time format used to name each backup in a series after its UTC start
	// time. The names sort chronologically.
	seriesLayout = "2006-01-02T150405Z"
	// abandonedAfter is the age at which an incomplete backup is removed from a series whose
	// storage does not support locking. A more recent one might still be in use by another process.
	abandonedAfter = 7 * 24 * time.Hour
)

// ErrRunning is returned if another process is already writing a backup to the same series.
var ErrRunning = errors.New("another backup to this directory is already running")

// TakeNext adds a backup to the series in dir, using a new subfolder named after the current time.
// It then removes the oldest complete backups of the same cluster until keep remain, always keeping
// at least one. If the new backup fails, no complete backup is removed.
//
// Before it starts, TakeNext removes incomplete backups left by earlier calls. If dir does not
// support locking, it removes them only once they are a week old. It never touches other files in
// dir.
//
// If the backup succeeds but an old one cannot be removed, TakeNext returns both the new backup and
// an error.
func TakeNext(ctx context.Context, db Cluster, dir Folder, keep int, o Options) (next Folder, m *Manifest, err error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	o.Resume = false
	now := o.Now().UTC()
	next = dir.Sub(now.Format(seriesLayout))
	if _, err := dir.Make(); err != nil {
		return next, nil, fmt.Errorf("create %s: %w", dir, err)
	}
	// While this process holds the lock, no other backup can be running. Without a lock, only a
	// backup's age can show that it was abandoned.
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
	if err := removeOld(dir, m.ClusterID, max(keep, 1), o.Skipped); err != nil {
		return next, m, fmt.Errorf("the new backup is complete, but an old one could not be removed: %w", err)
	}
	return next, m, nil
}

// A seriesMember is a subfolder whose name matches seriesLayout.
type seriesMember struct {
	dir   Folder
	begun time.Time
}

// series returns the complete and incomplete backups in dir, oldest first.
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

// removeIncomplete removes the incomplete backups that interrupted calls to TakeNext left behind.
func removeIncomplete(dir Folder, mayBeRunning func(begun time.Time) bool) error {
	members, err := series(dir)
	if err != nil {
		return err
	}
	for _, member := range members {
		if mayBeRunning(member.begun) {
			continue
		}
		st, err := inspect(member.dir)
		if err == nil && (st == incomplete || st == emptyFolder) {
			err = remove(member.dir)
		}
		if err != nil && !errors.Is(err, ErrNotEmpty) {
			return err
		}
	}
	return nil
}

// removeOld removes all but the newest keep complete backups of the cluster. It leaves unreadable
// backups for a person to deal with, since they may be corrupt, in cold storage or written by a
// newer version, and reports them to skipped, which may be nil.
func removeOld(dir Folder, clusterID string, keep int, skipped func(Folder, error)) error {
	members, err := series(dir)
	if err != nil {
		return err
	}
	for _, member := range slices.Backward(members) {
		b, err := Open(member.dir)
		unreadable := err != nil && !errors.Is(err, ErrIncomplete) && !errors.Is(err, ErrNoBackup)
		if unreadable && skipped != nil {
			skipped(member.dir, err)
		}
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

// remove deletes a backup, or returns ErrNotEmpty if its folder also contains other files. It first
// renames the manifest to mark the backup as incomplete, and deletes that manifest last. If it
// crashes in between, the remaining files cannot be mistaken for a complete backup, and
// removeIncomplete cleans them up later.
func remove(dir Folder) error {
	names, err := dir.List()
	if err != nil {
		return err
	}
	for _, name := range names {
		if !isBackupFile(name) {
			return fmt.Errorf("%s %w apart from the backup: it also contains %s", dir, ErrNotEmpty, name)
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

// isBackupFile reports whether name is the name of a file that Take creates.
func isBackupFile(name string) bool {
	name = strings.TrimSuffix(name, tmpSuffix)
	return name == manifestName || name == partialName ||
		(strings.HasPrefix(name, "partition-") && strings.HasSuffix(name, ".snap"))
}
