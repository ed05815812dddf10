package vfs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// MkdirAllSync creates a directory and any missing parents, and makes their directory entries
// durable. It syncs the entry for dir even if dir already exists, because an earlier process may
// have been killed between creating and syncing it.
func MkdirAllSync(fs FS, dir string) error {
	dir = filepath.Clean(dir)
	// Collect the directories to sync: the parent of dir, and the parent of each missing ancestor.
	parents := []string{filepath.Dir(dir)}
	for ancestor := parents[0]; ; ancestor = filepath.Dir(ancestor) {
		_, err := fs.Stat(ancestor)
		// Stop at the first ancestor that exists, or at the root, which is its own parent.
		if err == nil || ancestor == filepath.Dir(ancestor) {
			break
		}
		if !errors.Is(err, os.ErrNotExist) {
			return err
		}
		parents = append(parents, filepath.Dir(ancestor))
	}
	if err := fs.MkdirAll(dir); err != nil {
		return err
	}
	for _, parent := range slices.Backward(parents) {
		if err := fs.SyncDir(parent); err != nil {
			return err
		}
	}
	return nil
}

// RenameAside renames path to name and syncs the destination directory. It never overwrites a file.
// If name exists, it tries name.2, name.3 and so on, and it returns the name that it used.
func RenameAside(fs FS, path, name string) (string, error) {
	to := name
	for n := 2; ; n++ {
		_, err := fs.Stat(to)
		if errors.Is(err, os.ErrNotExist) {
			break
		}
		if err != nil {
			return "", err
		}
		to = fmt.Sprintf("%s.%d", name, n)
	}
	if err := fs.Rename(path, to); err != nil {
		return "", err
	}
	return to, fs.SyncDir(filepath.Dir(to))
}
