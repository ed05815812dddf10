package dumpfile

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
)

// Checksum returns the file's base name followed by the SHA-256 hash of its contents. Unlike the
// modification time, both are preserved when a volume is copied.
func Checksum(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	hash := sha256.New()
	_, err = io.Copy(hash, f)
	return fmt.Sprintf("%s %x", filepath.Base(path), hash.Sum(nil)), err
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

// temporary returns the path of the temporary file. Its prefix is the one that Redis uses, which
// startup and many backup jobs skip.
func (f *File) temporary() string {
	return filepath.Join(filepath.Dir(f.Path), "temp-"+filepath.Base(f.Path))
}

// prepare cleans up after the previous run, and copies the imported file if the disk has plenty of
// space for it. Its errors are ignored, because the next save repeats what it needs.
func (f *File) prepare() {
	_ = f.runDetached(f.ctx, f.writing, func() error {
		_ = f.FS.Remove(f.temporary())
		f.retireAppendFile()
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
func (f *File) refresh(s *save, writes Writes) (time.Time, error) {
	var savedAt time.Time
	err := f.runDetached(s.ctx, f.writing, func() error {
		if err := f.keepOriginal(s.ctx); err != nil {
			return err
		}
		next := LastSave{
			Origin: rdb.Origin{Cluster: f.Cluster, UnixMs: time.Now().UnixMilli()},
			Node:   f.ID, Entries: writes.Entries,
		}
		// If the clock has been set back, or a power failure has undone some writes, the new file
		// looks older than the record. Lower the record first, so that a crash cannot leave it so.
		if last := f.last; last != nil && (next.UnixMs < last.UnixMs || next.Entries < last.Entries) {
			lowered := *last
			lowered.UnixMs = min(last.UnixMs, next.UnixMs)
			lowered.Entries = min(last.Entries, next.Entries)
			if err := f.record(lowered); err != nil {
				return err
			}
		}
		err := f.replace(s.ctx, f.Path, func(w io.Writer) error {
			out := rdb.NewWriter(w)
			out.AddOrigin(next.Origin)
			out.AddPosition(fmt.Sprintf(positionFormat, f.ID, writes.Entries, writes.LibraryRevision))
			if err := f.Export(s.ctx, out); err != nil {
				return err
			}
			// The file's time must equal LASTSAVE, which is read from it after a restart.
			savedAt = time.Now()
			return os.Chtimes(f.temporary(), savedAt, savedAt)
		})
		if err == nil {
			err = f.record(next)
		}
		if err == nil && s.kind == byShutdown && !f.InMemory {
			err = f.writeAppendFile(s.ctx)
		}
		return err
	})
	if err != nil {
		return time.Time{}, err
	}
	return savedAt, nil
}

// keptInfix is part of the name of every file that is kept for the operator.
const keptInfix = ".imported-"

// keepOriginal copies the file unless the node is known to have written or exported it. It returns
// an error if the file must not be overwritten. The caller must hold f.writing.
//
// A hard link would be cheaper, but redis-cli --rdb overwrites a file in place.
func (f *File) keepOriginal(ctx context.Context) error {
	if !f.InMemory {
		if err := Verify(f.Path, f.Imported, f.last); err != nil {
			return fmt.Errorf("the file %w, so it is not overwritten: move it away", err)
		}
	}
	info, err := f.FS.Stat(f.Path)
	isEmpty := errors.Is(err, fs.ErrNotExist) || (err == nil && info.Size == 0)
	h := readHeader(f.Path)
	// An in-memory node has a new identity in every run, so it counts all exports as its own. A file
	// from release 0.6.0 has only a position, and may have been restored unless it is current.
	isOwn := h.Cluster == f.Cluster || (f.InMemory && IsDisposable(f.Path)) || (h.node == f.ID && f.wasCurrent.Load())
	if isEmpty || isOwn {
		return nil
	}
	sum, err := Checksum(f.Path)
	if err != nil {
		return err
	}
	// The name includes part of the hash, so that a later import does not replace this copy.
	kept := f.Path + keptInfix + sum[len(sum)-8:]
	if _, err := f.FS.Stat(kept); err == nil {
		return f.FS.SyncDir(filepath.Dir(kept)) // an earlier attempt may have failed at this step
	}
	original, err := os.Open(f.Path)
	if err != nil {
		return err
	}
	defer original.Close()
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
