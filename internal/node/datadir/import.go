package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// importFile exists while a node fills a new directory with the data of another program. Until it is removed, the
// directory has a part of the data or all of it, and no write has been acknowledged.
const importFile = "IMPORT"

// redisFile has Want.RedisFiles. It is durable before an import starts, so a complete import always has it.
const redisFile = "REDIS"

// Peek reports whether a server has used the directory at path, and which Want.RedisFiles it has recorded.
// A directory with an interrupted import is not used. Peek changes nothing, and needs no lock.
func Peek(fs vfs.FS, path string) (used bool, redisFiles []string, err error) {
	if exists, err := Exists(fs, path); !exists {
		return false, nil, err
	}
	d := &Dir{fs: fs, path: path}
	_, err = d.judgeImport(Want{Import: true})
	if used = errors.Is(err, ErrNotNew); used || err == nil {
		err = d.Load(redisFile, &redisFiles)
	}
	return used, redisFiles, err
}

var (
	// ErrImport means that the directory has only a part of the data that was imported into it.
	ErrImport = errors.New("an import into it was interrupted")
	// ErrNotNew means that a server has used the directory before.
	ErrNotNew = errors.New("an import needs a new data directory")
)

// judgeImport returns whether an import was interrupted, and an error if that, or the use of the
// directory, does not match want.
func (d *Dir) judgeImport(want Want) (interrupted bool, err error) {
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
		err = fmt.Errorf("%w, and a server has used this one; "+
			"nothing was changed; use another --data-dir, or start without --import",
			ErrNotNew)
	}
	return false, inDir(d.path, err)
}

// clearImport deletes what an interrupted import has left.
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
	if err := d.fs.Remove(d.file(watermarksFile)); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// BeginImport durably notes that the directory is being filled. Until EndImport, it can only be
// opened for another import.
func (d *Dir) BeginImport() error {
	f, err := d.fs.Create(d.file(importFile))
	if err == nil {
		err = errors.Join(f.Sync(), f.Close(), d.fs.SyncDir(d.path))
	}
	return err
}

// EndImport durably notes that the directory is complete. Call it when all data is durable, and
// after MarkInUse.
func (d *Dir) EndImport() error {
	if err := d.fs.Remove(d.file(importFile)); err != nil {
		return err
	}
	return d.fs.SyncDir(d.path)
}
