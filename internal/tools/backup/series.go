package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

const (
	// seriesLayout is the name of a backup in a series: the time of its start in UTC. Names sort by time.
	seriesLayout = "2006-01-02T150405Z"
	seriesLock   = ".lock"
)

// ErrRunning means that another process is writing a backup into the same series.
var ErrRunning = errors.New("another backup into this directory is running")

// TakeNext writes a backup into a new directory below dir, which is named after the present time.
// After that it removes the oldest complete backups of the same cluster, so that keep of them are
// left; keep is at least 1. If the backup fails, all complete backups stay. Incomplete ones, which
// earlier calls left behind, are removed first: they use space and are of no use. TakeNext never
// changes other files in dir.
//
// If only the removal fails, TakeNext returns the new backup and an error.
func TakeNext(
	ctx context.Context, db Cluster, fs vfs.FS, dir string, keep int, o Options,
) (path string, m *Manifest, err error) {
	if o.Now == nil {
		o.Now = time.Now
	}
	o.Resume = false
	if err := vfs.MkdirAllSync(fs, dir); err != nil {
		return "", nil, fmt.Errorf("make %s: %w", dir, err)
	}
	lock, err := fs.Lock(filepath.Join(dir, seriesLock))
	if errors.Is(err, vfs.ErrLocked) {
		return "", nil, fmt.Errorf("%s: %w", dir, ErrRunning)
	}
	if err != nil {
		return "", nil, err
	}
	defer lock.Close()
	if err := removeIncomplete(fs, dir); err != nil {
		return "", nil, err
	}
	path = filepath.Join(dir, o.Now().UTC().Format(seriesLayout))
	if m, err = Take(ctx, db, fs, path, o); err != nil {
		return path, nil, err
	}
	if err := removeOld(fs, dir, m.ClusterID, max(keep, 1)); err != nil {
		return path, m, fmt.Errorf("the new backup is complete, but an old one could not be removed: %w", err)
	}
	return path, m, nil
}

// series returns the directories in dir that TakeNext has named, the oldest first.
func series(fs vfs.FS, dir string) ([]string, error) {
	names, err := fs.List(dir)
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", dir, err)
	}
	var paths []string
	for _, name := range names {
		if at, err := time.Parse(seriesLayout, name); err == nil && at.Format(seriesLayout) == name {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths, nil
}

// removeIncomplete removes what interrupted calls left behind.
func removeIncomplete(fs vfs.FS, dir string) error {
	paths, err := series(fs, dir)
	if err != nil {
		return err
	}
	for _, path := range paths {
		st, err := look(fs, path)
		if err == nil && (st == incomplete || st == nothing) {
			err = remove(fs, path)
		}
		if err != nil && !errors.Is(err, ErrNotEmpty) {
			return err
		}
	}
	return nil
}

// removeOld removes all complete backups of a cluster except the newest ones. A backup that it
// cannot read stays: it may be damaged or of a newer version, and a person should decide.
func removeOld(fs vfs.FS, dir, clusterID string, keep int) error {
	paths, err := series(fs, dir)
	if err != nil {
		return err
	}
	for _, path := range slices.Backward(paths) {
		b, err := Open(fs, path)
		if err != nil || b.ClusterID != clusterID {
			continue
		}
		if keep > 0 {
			keep--
			continue
		}
		if err := remove(fs, path); err != nil {
			return err
		}
	}
	return nil
}

// remove removes a backup, or returns ErrNotEmpty if there are other files in its directory. First
// it marks the backup as incomplete, and it removes the mark last. So after a crash in between,
// nobody takes the rest for a backup, and the next call of removeIncomplete finds it.
func remove(fs vfs.FS, path string) error {
	names, err := fs.List(path)
	if err != nil {
		return err
	}
	for _, name := range names {
		if !ours(name) {
			return fmt.Errorf("%s %w without the backup: it also contains %s", path, ErrNotEmpty, name)
		}
	}
	mark := filepath.Join(path, partialName)
	if slices.Contains(names, manifestName) {
		if err := fs.Rename(filepath.Join(path, manifestName), mark); err != nil {
			return err
		}
		if err := fs.SyncDir(path); err != nil {
			return err
		}
	}
	for _, name := range names {
		if name == manifestName || name == partialName {
			continue
		}
		if err := fs.Remove(filepath.Join(path, name)); err != nil {
			return err
		}
	}
	if err := fs.SyncDir(path); err != nil {
		return err
	}
	if err := fs.Remove(mark); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	if err := fs.Remove(path); err != nil {
		return err
	}
	return fs.SyncDir(filepath.Dir(path))
}

// ours reports whether Take creates files of this name.
func ours(name string) bool {
	name = strings.TrimSuffix(name, tmpSuffix)
	return name == manifestName || name == partialName ||
		strings.HasPrefix(name, "partition-") && strings.HasSuffix(name, ".snap")
}
