package dumpfile

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// Checksum returns the file's base name followed by the SHA-256 hash of its contents. Unlike the
// modification time, both are preserved when a volume is copied.
func Checksum(f *os.File) (string, error) {
	hash := sha256.New()
	_, err := io.Copy(hash, io.NewSectionReader(f, 0, math.MaxInt64))
	return fmt.Sprintf("%s %x", filepath.Base(f.Name()), hash.Sum(nil)), err
}

// IsDisposable reports whether the file at path is known to hold no data from Redis, because it is
// an export of VegaDB or is empty, as after a failed download.
func IsDisposable(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	info, err := f.Stat()
	return err == nil && (info.Size() == 0 || rdb.IsExport(f))
}

// These errors are the results of a probe on a cluster member, without and with a file.
var (
	errUnused    = errors.New("the file is not in use")
	errClustered = errors.New("a cluster member does not write this file, so it holds old data: move it " +
		"away, and take backups with vega-client backup or redis-cli --rdb")
)

// probe returns an error if a save is certain to fail, so that BGSAVE can report it in its reply.
func (f *File) probe() error {
	if f.Clustered {
		if _, err := f.FS.Stat(f.Path); errors.Is(err, fs.ErrNotExist) {
			return errUnused
		}
		return errClustered
	}
	name := f.temporary() + ".probe"
	file, err := f.FS.Create(name)
	if err != nil {
		return err
	}
	return errors.Join(file.Close(), f.FS.Remove(name))
}

// positionFormat formats the position of an export: the node's ID, Writes.Entries and
// Writes.LibraryRevision.
const positionFormat = "%s %d %d"

// included returns how many of the node's applied log entries the file says that it includes, and
// the revision of its function libraries.
func (f *File) included(applied uint64) (entries, revision uint64) {
	file, err := os.Open(f.Path)
	if err != nil {
		return 0, 0
	}
	defer file.Close()
	const headerBytes = 256
	r, err := rdb.NewReader(io.NewSectionReader(file, 0, headerBytes))
	if err != nil {
		return 0, 0
	}
	r.Next() // parses the header fields
	var id string
	_, _ = fmt.Sscanf(r.Position, positionFormat, &id, &entries, &revision) // other files have no position
	// A file can be ahead of the log if a power failure has undone some writes.
	if id != f.ID || entries > applied {
		return 0, 0
	}
	return entries, revision
}

// temporary returns the path of the temporary file. Its prefix is the one that Redis uses, which
// startup and many backup jobs skip.
func (f *File) temporary() string {
	return filepath.Join(filepath.Dir(f.Path), "temp-"+filepath.Base(f.Path))
}

// prepare removes the temporary file of an interrupted save, and copies the imported file if the
// disk has plenty of space for it.
func (f *File) prepare() {
	// The next save repeats both steps and reports any error.
	_ = f.runDetached(f.ctx, f.writing, func() error {
		_ = f.FS.Remove(f.temporary())
		info, _ := f.FS.Stat(f.Path)
		free, _ := f.FS.Free(filepath.Dir(f.Path))
		if len(f.Imported) == 0 || free/4 < uint64(info.Size) {
			return nil
		}
		return f.keepOriginal(f.ctx)
	})
}

// refresh replaces the file with a new export, which includes at least the given writes, and
// returns its modification time.
func (f *File) refresh(ctx context.Context, writes Writes) (time.Time, error) {
	var savedAt time.Time
	err := f.runDetached(ctx, f.writing, func() error {
		// Avoid reading the whole of a file that an earlier save has written.
		if f.Status().Written == 0 || !IsDisposable(f.Path) {
			if err := f.keepOriginal(ctx); err != nil {
				return err
			}
		}
		return f.replace(ctx, f.Path, func(w io.Writer) error {
			out := rdb.NewWriter(w)
			out.AddPosition(fmt.Sprintf(positionFormat, f.ID, writes.Entries, writes.LibraryRevision))
			if err := f.Export(ctx, out); err != nil {
				return err
			}
			// The file's time must equal LASTSAVE, which is read from it after a restart.
			savedAt = time.Now()
			return os.Chtimes(f.temporary(), savedAt, savedAt)
		})
	})
	if err != nil {
		return time.Time{}, err
	}
	return savedAt, nil
}

// keepOriginal copies the file if it is the one that was imported. It returns an error if the file
// holds other data from Redis, which must not be overwritten.
//
// A hard link would be cheaper, but redis-cli --rdb overwrites a file in place.
func (f *File) keepOriginal(ctx context.Context) error {
	original, err := os.Open(f.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer original.Close()
	sum, err := Checksum(original)
	if err != nil {
		return err
	}
	switch {
	case slices.Contains(f.Imported, sum):
	case IsDisposable(f.Path):
		return nil
	case !f.InMemory:
		return errors.New("another program has written the file since VegaDB started: move it away")
	}
	// The name includes part of the hash, so that a later import does not replace this copy.
	kept := f.Path + ".imported-" + sum[len(sum)-8:]
	if _, err := f.FS.Stat(kept); err == nil {
		return f.FS.SyncDir(filepath.Dir(kept)) // an earlier attempt may have failed at this step
	}
	return f.replace(ctx, kept, func(w io.Writer) error {
		_, err := io.Copy(w, original)
		return err
	})
}

// replace atomically and durably fills the file at path with the output of write. The caller must
// hold f.writing.
func (f *File) replace(ctx context.Context, path string, write func(io.Writer) error) error {
	temporary := f.temporary()
	_ = f.FS.Remove(temporary) // it exists only if an earlier attempt could not remove it
	defer f.FS.Remove(temporary)
	// Backup jobs often run as another user. Keep the permissions of the current file, or let the
	// umask decide if there is none, as Redis does.
	if err := os.WriteFile(temporary, nil, 0o666); err != nil {
		return err
	}
	file, err := f.FS.Create(temporary)
	if err != nil {
		return err
	}
	if current, err := os.Stat(f.Path); err == nil {
		_ = os.Chmod(temporary, current.Mode().Perm()) // some file systems have no permissions
	}
	err = write(progressWriter{ctx, file, f})
	if err == nil {
		err = file.Sync()
	}
	if err := errors.Join(err, file.Close()); err != nil {
		return err
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := f.FS.Rename(temporary, path); err != nil {
		return err
	}
	return f.FS.SyncDir(filepath.Dir(path))
}

// A progressWriter counts the bytes that a File writes, and fails once ctx is done.
type progressWriter struct {
	ctx  context.Context
	out  io.Writer
	file *File
}

func (w progressWriter) Write(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	w.file.written.Add(int64(len(p)))
	return w.out.Write(p)
}
