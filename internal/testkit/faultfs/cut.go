//go:build unix

package faultfs

import (
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"os"
	"path/filepath"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// Cut changes a data directory to the state after a power cut: synced data stays and, with an rng, a random
// part of the unsynced data. The process must have ended. The remaining data then counts as synced.
func Cut(root string, rng *rand.Rand) error {
	disk, _, err := replay(root)
	if err == nil {
		err = export(disk.CrashClone(rng), root)
	}
	if err != nil {
		return fmt.Errorf("cut the power of %s: %w", root, err)
	}
	return Forget(root)
}

// Forget deletes the journal of a data directory, so that its current content counts as synced. Call it after
// changing the directory by hand. The process must have ended.
func Forget(root string) error { return os.RemoveAll(journalDir(root)) }

func journalDir(root string) string { return root + ".journal" }

// journalFile returns the file with the records of a process. The first process has the number 0.
func journalFile(root string, process int) string { return fmt.Sprint(journalDir(root), "/", process) }

// replay returns the model of a data directory after all journaled operations, and the number of processes
// that have written the journal. If there is no journal, it starts one with a copy of the directory.
func replay(root string) (disk *vfs.Mem, processes int, err error) {
	base := filepath.Join(journalDir(root), "base")
	if _, err := os.Stat(base); err != nil {
		partial := base + ".tmp" // the process may be killed during the copy
		err = errors.Join(os.RemoveAll(partial), os.MkdirAll(root, 0o700), os.CopyFS(partial, os.DirFS(root)))
		if err == nil {
			err = os.Rename(partial, base)
		}
		if err != nil {
			return nil, 0, err
		}
	}
	disk = vfs.NewMem()
	err = copyTree(vfs.OS(), base, disk, root)
	for ; err == nil; processes++ {
		file, openErr := os.Open(journalFile(root, processes))
		if errors.Is(openErr, os.ErrNotExist) {
			break
		}
		err = errors.Join(openErr, replayProcess(disk, gob.NewDecoder(file)), file.Close())
	}
	return disk, processes, err
}

// replayProcess executes the records of one process.
func replayProcess(disk vfs.FS, in *gob.Decoder) error {
	files := map[int64]vfs.File{}
	for {
		var r record
		err := in.Decode(&r)
		if err == io.EOF || err == io.ErrUnexpectedEOF { // a kill may have torn the last record
			return nil
		}
		file := files[r.File]
		if err == nil {
			err = r.execute(disk, &file)
		}
		if err != nil {
			return fmt.Errorf("replay the journal: %w", err)
		}
		files[r.File] = file
	}
}

// export replaces a data directory with the content of its model.
func export(disk vfs.FS, root string) error {
	return errors.Join(os.RemoveAll(root), copyTree(disk, root, vfs.OS(), root))
}

// copyTree copies a file, or a directory with everything in it. It syncs the copy.
func copyTree(from vfs.FS, source string, to vfs.FS, target string) error {
	info, err := from.Stat(source)
	if err != nil {
		return err
	}
	if !info.IsDir {
		return copyFile(from, source, to, target)
	}
	names, err := from.List(source)
	err = errors.Join(err, vfs.MkdirAllSync(to, target))
	for _, name := range names {
		err = errors.Join(err, copyTree(from, filepath.Join(source, name), to, filepath.Join(target, name)))
	}
	return errors.Join(err, to.SyncDir(target))
}

func copyFile(from vfs.FS, source string, to vfs.FS, target string) error {
	in, err := from.Open(source)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := to.Create(target)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Sync(), out.Close())
}
