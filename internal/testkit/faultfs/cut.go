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

// This file simulates a power failure for a real data directory. The server records every disk
// operation in a journal (see journal.go). Replaying the journal on an in-memory disk, which tracks
// what has been synced, shows which data a power failure could lose.

// Cut simulates a power failure by rewriting the data directory root. Synced data always survives.
// If rng is nil, all unsynced data is lost; otherwise a random subset of it survives. Whatever
// remains is treated as synced from then on. The server process must have exited.
func Cut(root string, rng *rand.Rand) error {
	disk, _, err := replay(root)
	if err == nil {
		// CrashClone returns a copy of the in-memory disk as it would look after a power failure.
		err = writeBack(disk.CrashClone(rng), root)
	}
	if err != nil {
		return fmt.Errorf("simulate a power failure in %s: %w", root, err)
	}
	return Forget(root)
}

// Forget deletes the journal of a data directory, so that the directory's current contents are
// treated as synced. A test must call it after modifying the directory directly. The server process
// must have exited.
func Forget(root string) error { return os.RemoveAll(journalDir(root)) }

func journalDir(root string) string { return root + ".journal" }

// journalFile returns the path of the file that holds one process's records. Processes are numbered
// from 0.
func journalFile(root string, process int) string { return fmt.Sprint(journalDir(root), "/", process) }

// replay builds an in-memory model of the data directory by applying every journaled operation to
// the base copy. It also returns the number of processes that have written to the journal. If no
// journal exists yet, replay starts one by copying the directory.
func replay(root string) (disk *vfs.Mem, processes int, err error) {
	base := filepath.Join(journalDir(root), "base")
	if _, err := os.Stat(base); err != nil {
		// Copy under a temporary name, because the process may be killed partway through.
		partial := base + ".tmp"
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

// replayProcess applies the records written by one process to disk.
func replayProcess(disk vfs.FS, in *gob.Decoder) error {
	// files holds the process's open files, keyed by the number that its records use for them.
	files := map[int64]vfs.File{}
	for {
		var r record
		err := in.Decode(&r)
		if err == io.EOF || err == io.ErrUnexpectedEOF { // a kill may have torn the last record
			for _, file := range files {
				file.Close() // most are already closed
			}
			return nil
		}
		file := files[r.File]
		if err == nil {
			err = r.execute(disk, &file)
		}
		if err != nil {
			return fmt.Errorf("replay the journal: %w", err)
		}
		if file != nil {
			files[r.File] = file
		}
	}
}

// writeBack replaces the real data directory with the contents of its in-memory model.
func writeBack(disk vfs.FS, root string) error {
	return errors.Join(os.RemoveAll(root), copyTree(disk, root, vfs.OS(), root))
}

// copyTree recursively copies a file or directory from one file system to another, and syncs the
// copy.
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
