package dumpfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// This file serves a Redis server with appendonly yes, which never reads its snapshot file. An
// append-only file may begin with a snapshot, so a copy of the dump file is a valid one. Redis 7
// and later, and Valkey, adopt such a single file if their append-only directory has no manifest.
//
// A link cannot replace the copy. If the dump file changed later, as by redis-cli --rdb, Redis would
// replay its new writes on top of a snapshot that already includes them.

// writeAppendFile makes a copy of the dump file the only append-only file, and keeps Redis's own
// files under other names. The caller must hold f.writing.
func (f *File) writeAppendFile(ctx context.Context) error {
	parts, err := f.appendParts()
	if err != nil {
		return err
	}
	for _, path := range append(parts, f.AppendFile) {
		if filepath.Ext(path) == ".manifest" {
			continue
		}
		if err := Verify(path, f.Imported, nil); err != nil {
			return fmt.Errorf("%s %w: move it away", path, err)
		}
	}
	suffix := keptInfix + time.Now().UTC().Format("20060102T150405.000")
	dump, err := os.Open(f.Path)
	if err != nil {
		return err
	}
	defer dump.Close()
	err = f.replace(ctx, f.AppendFile, func(w io.Writer) error {
		if _, err := io.Copy(w, dump); err != nil {
			return err
		}
		_, err := f.FS.Stat(f.AppendFile)
		if errors.Is(err, fs.ErrNotExist) || readHeader(f.AppendFile).Cluster == f.Cluster {
			return nil
		}
		return f.FS.Rename(f.AppendFile, f.AppendFile+suffix)
	})
	if err != nil || len(parts) == 0 {
		return err
	}
	// The manifest sorts last. If a crash interrupts the loop, Redis therefore misses a file and
	// does not start, instead of overwriting a file that it no longer knows.
	for _, path := range parts {
		if err := f.FS.Rename(path, path+suffix); err != nil {
			return err
		}
	}
	return f.FS.SyncDir(f.AppendDir)
}

// appendParts returns the sorted paths of the files that Redis uses in its append-only directory.
func (f *File) appendParts() (paths []string, err error) {
	names, err := f.FS.List(f.AppendDir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, name := range names {
		if strings.HasPrefix(name, filepath.Base(f.AppendFile)) && !strings.Contains(name, keptInfix) {
			paths = append(paths, filepath.Join(f.AppendDir, name))
		}
	}
	// The directory can be the one that contains the single file.
	return slices.DeleteFunc(paths, func(path string) bool { return path == f.AppendFile }), err
}

// retireAppendFile cuts off the copy that the last shutdown has left, which is about to become
// outdated. That frees its disk space, and after a crash Redis fails on the truncated file instead of
// starting with old data or with none.
func (f *File) retireAppendFile() {
	const keptBytes = 100 // includes the origin, by which the next shutdown recognizes the file
	if f.Last != nil && readHeader(f.AppendFile).Origin == f.Last.Origin {
		_ = os.Truncate(f.AppendFile, keptBytes) // best effort; the next shutdown replaces the file
	}
}
