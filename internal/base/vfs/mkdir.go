package vfs

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
)

// MkdirAllSync creates a directory and its parents, and makes the new names durable. It syncs the name of
// the directory itself in any case, because an earlier process may have been killed after creating it and
// before syncing.
func MkdirAllSync(fs FS, dir string) error {
	dir = filepath.Clean(dir)
	parents := []string{filepath.Dir(dir)}
	for at := parents[0]; ; at = filepath.Dir(at) {
		_, err := fs.Stat(at)
		if err == nil || at == filepath.Dir(at) {
			break
		}
		if !errors.Is(err, os.ErrNotExist) {
			return err
		}
		parents = append(parents, filepath.Dir(at))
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

// RenameAside gives a file a new name, and syncs the directory of that name. It replaces no file: if
// name exists, it uses name.2, name.3 and so on. It returns the name that it has used.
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
