package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file makes an import of a backup or a Redis snapshot safe against crashes. A marker file
// exists from BeginImport until EndImport. If Open finds the marker, it either fails or, when asked
// for another import, discards the partial data.

// importFile exists while a node is importing data into a new directory. As long as it exists, the
// directory may contain only part of the data, and no write has been acknowledged.
const importFile = "IMPORT"

// redisFile stores Want.RedisFiles. It is made durable before an import begins, so it is always
// present after a complete import.
const redisFile = "REDIS"

// Peek reports whether a server has used the directory at path, and returns the Want.RedisFiles
// recorded in it. A directory with an interrupted import counts as unused. Peek neither modifies
// nor locks the directory.
func Peek(fs vfs.FS, path string) (used bool, redisFiles []string, err error) {
	if exists, err := Exists(fs, path); !exists {
		return false, nil, err
	}
	d := &Dir{fs: fs, path: path}
	// A directory counts as used exactly if an import into it would be rejected with ErrNotNew.
	_, err = d.checkImport(Want{Import: true})
	if used = errors.Is(err, ErrNotNew); used || err == nil {
		err = d.Load(redisFile, &redisFiles)
	}
	// The record matters only while Redis's files exist, and this one matches none of them.
	if errors.Is(err, ErrCorrupt) {
		return used, []string{"unknown"}, nil
	}
	return used, redisFiles, err
}

var (
	// ErrImport means that an import into the directory was interrupted, so it may contain only
	// part of the data.
	ErrImport = errors.New("an import into it was interrupted")
	// ErrNotNew means that an import was requested for a directory that a server has already used.
	ErrNotNew = errors.New("an import needs a new data directory")
)

// checkImport reports whether an earlier import was interrupted. If one was, it returns ErrImport
// unless want.Import is set. It returns ErrNotNew if want.Import is set and the directory has
// already been used.
func (d *Dir) checkImport(want Want) (interrupted bool, err error) {
	_, err = d.fs.Stat(d.file(importFile))
	switch {
	case err == nil && !want.Import:
		return true, fmt.Errorf("data directory %s: %w: start again with --import, or delete the directory",
			d.path, ErrImport)
	case err == nil:
		return true, nil
	case !errors.Is(err, os.ErrNotExist):
		return false, inDir(d.path, err)
	case !want.Import:
		return false, nil
	}
	used, err := logUsed(d.fs, d.path)
	if err == nil && used {
		err = fmt.Errorf("%w, but a server has already used this one; nothing was changed; use another "+
			"--data-dir, or start without --import",
			ErrNotNew)
	}
	return false, inDir(d.path, err)
}

// clearImport deletes the files that an interrupted import left behind.
func (d *Dir) clearImport() error {
	for _, dir := range []string{d.LogDir(), d.SnapshotDir()} {
		names, err := d.fs.List(dir)
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := d.fs.Remove(filepath.Join(dir, name)); err != nil {
				return err
			}
		}
		if err := d.fs.SyncDir(dir); err != nil {
			return err
		}
	}
	return errors.Join(d.removeDurably(d.file(checkpointFile)), d.removeDurably(d.file(watermarksFile)))
}

// BeginImport durably records that an import is in progress. Until EndImport is called, the
// directory can be reopened only for another import.
func (d *Dir) BeginImport() error {
	f, err := d.fs.Create(d.file(importFile))
	if err == nil {
		err = errors.Join(f.Sync(), f.Close(), d.fs.SyncDir(d.path))
	}
	return err
}

// EndImport durably records that the import is complete. Call it after all data is durable and
// MarkInUse has been called.
func (d *Dir) EndImport() error {
	if err := d.fs.Remove(d.file(importFile)); err != nil {
		return err
	}
	return d.fs.SyncDir(d.path)
}
