package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// This file manages damaged/, the subdirectory to which a server or a repair moves corrupt files
// instead of deleting them.

// MaxDamaged is the maximum number of files that a server keeps in damaged/. If more files than
// that are corrupt, an operator must check the disk.
const MaxDamaged = 1000

// ErrManyDamaged is returned when adding files to damaged/ would exceed MaxDamaged.
var ErrManyDamaged = errors.New("too many corrupt files: the disk is unreliable")

// DamagedDir returns the path of damaged/, to which the server moves corrupt files. It never
// deletes them.
func (d *Dir) DamagedDir() string { return d.file(damagedDir) }

// MakeDamagedDir creates damaged/ if necessary. It returns an error that wraps ErrManyDamaged if
// the directory cannot accept the given number of additional files.
func (d *Dir) MakeDamagedDir(extra int) error {
	if err := mkdirDurably(d.fs, d.DamagedDir()); err != nil {
		return err
	}
	names, err := d.fs.List(d.DamagedDir())
	if err != nil && !errors.Is(err, os.ErrNotExist) { // a read-only copy cannot create it
		return err
	}
	if len(names)+extra > MaxDamaged {
		return fmt.Errorf(
			"%s contains %d files, and %d more are corrupt: %w; replace the disk, or move the files elsewhere",
			d.DamagedDir(), len(names), extra, ErrManyDamaged)
	}
	return nil
}

// KeepDamaged moves the given files to damaged/ and returns once the move is durable.
func (d *Dir) KeepDamaged(paths ...string) error {
	for _, path := range paths {
		if err := moveToDamaged(d.fs, d.path, path); err != nil {
			return inDir(d.path, err)
		}
	}
	return nil
}

// moveToDamaged durably moves a file to damaged/, choosing a name that is not in use there.
func moveToDamaged(fs vfs.FS, root, path string) error {
	dir := filepath.Join(root, damagedDir)
	if err := mkdirDurably(fs, dir); err != nil {
		return err
	}
	if _, err := vfs.RenameAside(fs, path, filepath.Join(dir, filepath.Base(path))); err != nil {
		return err
	}
	// Sync the source directory too, so that the file cannot reappear there after a power failure.
	return fs.SyncDir(filepath.Dir(path))
}
