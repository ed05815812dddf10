package datadir

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// MaxDamaged is the maximum number of files in damaged/ to which a server adds files. After that an
// operator must check the disk.
const MaxDamaged = 1000

// ErrManyDamaged means that damaged/ contains so many files that no server adds more.
var ErrManyDamaged = errors.New("too many damaged files: the disk is not reliable")

// DamagedDir returns the directory for damaged files. The server moves them there and never deletes them.
func (d *Dir) DamagedDir() string { return d.file(damagedDir) }

// MakeDamagedDir creates damaged/ if needed, and checks that it can take `more` files. Otherwise the
// error matches ErrManyDamaged.
func (d *Dir) MakeDamagedDir(more int) error {
	if err := mkdirDurably(d.fs, d.DamagedDir()); err != nil {
		return err
	}
	names, err := d.fs.List(d.DamagedDir())
	if err != nil {
		return err
	}
	if len(names)+more > MaxDamaged {
		return fmt.Errorf(
			"%s contains %d files, and %d more are damaged: %w; replace the disk, or move the files elsewhere",
			d.DamagedDir(), len(names), more, ErrManyDamaged)
	}
	return nil
}

// KeepDamaged moves files to damaged/ and returns when the move is durable.
func (d *Dir) KeepDamaged(paths ...string) error {
	for _, path := range paths {
		if err := keepAside(d.fs, d.path, path); err != nil {
			return inDir(d.path, err)
		}
	}
	return nil
}

// keepAside moves a file to damaged/ under an unused name.
func keepAside(fs vfs.FS, root, path string) error {
	dir := filepath.Join(root, damagedDir)
	if err := mkdirDurably(fs, dir); err != nil {
		return err
	}
	if _, err := vfs.RenameAside(fs, path, filepath.Join(dir, filepath.Base(path))); err != nil {
		return err
	}
	return fs.SyncDir(filepath.Dir(path))
}
