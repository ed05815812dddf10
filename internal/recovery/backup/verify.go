package backup

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"iter"
	"os"

	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// Verify reads every file in full, and returns one problem, which matches ErrCorrupt, for each file
// that is corrupt or missing. Any other failure says nothing about the backup. It aborts the
// verification, and is returned as err along with the problems so far. The progress callback may be
// nil.
func (b *Backup) Verify(ctx context.Context, progress func(Progress)) (problems []error, err error) {
	done := Progress{Of: b.Partitions}
	report := func(n int64) {
		done.Bytes += n
		if progress != nil {
			progress(done)
		}
	}
	for i := range b.Files {
		f := &b.Files[i]
		err := checkFile(ctx, b.dir, &b.Manifest, f, report)
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		if errors.Is(err, ErrCorrupt) {
			problems = append(problems, err)
		} else if err != nil {
			return problems, err
		}
		done.Partitions++
		report(0)
	}
	return problems, nil
}

// checkFile checks a file's size and SHA-256 against the manifest, and verifies it as a snapshot.
// If onRead is not nil, it is called with the size of each chunk that is read.
func checkFile(ctx context.Context, dir Folder, m *Manifest, f *File, onRead func(int64)) error {
	path := dir.Path(f.Name)
	in, err := dir.Open(f.Name)
	if errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("%s is missing, so the backup is %w", path, ErrCorrupt)
	}
	if err != nil {
		return err
	}
	defer in.Close()
	sum := sha256.New()
	buf := make([]byte, 256<<10)
	total := int64(0)
	for {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		n, err := in.ReadAt(buf, total)
		sum.Write(buf[:n])
		total += int64(n)
		if onRead != nil {
			onRead(int64(n))
		}
		if err == io.EOF {
			break
		}
		if err != nil {
			return fmt.Errorf("read %s at offset %d: %w", path, total, err)
		}
	}
	if total != f.Bytes {
		return fmt.Errorf("%s is %w: it has %d bytes, but the manifest says %d", path, ErrCorrupt, total, f.Bytes)
	}
	// Check the snapshot's own checksums before the SHA-256, because they can show where the
	// corruption is.
	if err := checkSnapshot(dir, m, f); err != nil {
		return err
	}
	if got := hex.EncodeToString(sum.Sum(nil)); got != f.SHA256 {
		return fmt.Errorf("%s is %w: its SHA-256 is %s, but the manifest says %s", path, ErrCorrupt, got, f.SHA256)
	}
	return nil
}

// checkSnapshot verifies that the file is a valid snapshot whose header matches the manifest. It
// also sets f.maxKind, f.Hidden and f.databases.
func checkSnapshot(dir Folder, m *Manifest, f *File) error {
	path := dir.Path(f.Name)
	in, err := dir.Open(f.Name)
	if err != nil {
		return err
	}
	info, err := snapshot.VerifyFile(in)
	if bad, ok := errors.AsType[*snapshot.FileError](err); ok && bad.Kind == snapshot.ErrCorrupt {
		return fmt.Errorf("%s is %w at offset %d: %s", path, ErrCorrupt, bad.Offset, bad.Reason)
	}
	if err != nil {
		return err
	}
	f.maxKind = info.MaxKind
	f.Hidden = info.Hidden
	f.databases = info.Databases
	return checkMeta(path, &info.Meta, m, f)
}

// Readable returns an error if the backup contains a value type that this version does not support,
// which would make All fail partway through. A restore calls it before writing the first entry.
// Verify must be called first.
func (b *Backup) Readable() error {
	for i := range b.Files {
		if kind := b.Files[i].maxKind; types.Table().TypeOf(kind) == nil {
			return errKind(b.dir.Path(b.Files[i].Name), kind)
		}
	}
	return nil
}

func errKind(path string, kind uint8) error {
	return fmt.Errorf("%s contains a value of type %d, which this version does not support: use a newer version",
		path, kind)
}

// checkMeta compares a snapshot's header with the manifest.
func checkMeta(path string, s *snapshot.Meta, m *Manifest, f *File) error {
	cluster := hex.EncodeToString(s.Cluster[:])
	switch {
	case cluster != m.ClusterID:
		return fmt.Errorf("%s is %w: it belongs to cluster %s, but the backup belongs to %s",
			path, ErrCorrupt, cluster, m.ClusterID)
	// Partition p is Raft group p+1, because group 0 is the meta group.
	case int(s.Group) != f.Partition+1 || int(s.Partitions) > m.Partitions:
		// The header holds the cluster's initial partition count, which may be lower than the
		// current count.
		return fmt.Errorf("%s is %w: it contains partition %d of %d, not %d of %d",
			path, ErrCorrupt, int(s.Group)-1, s.Partitions, f.Partition, m.Partitions)
	case s.Index != f.Index || s.Entries != f.Entries:
		return fmt.Errorf("%s is %w: it contains %d entries at index %d, but the manifest says %d at %d",
			path, ErrCorrupt, s.Entries, s.Index, f.Entries, f.Index)
	}
	return nil
}

// An Entry is one key and its value, as read from a backup.
type Entry struct {
	Key, Value []byte // valid until the next entry
	Typed      bool   // Value is a non-string type in DUMP format
	ExpireAt   int64  // in Unix ms; zero if the key never expires
	Version    uint64 // version in the original cluster
	File       string
}

// errStop is a sentinel that aborts an iteration when the consumer wants no more entries.
var errStop = errors.New("stop")

// All returns an iterator over all entries, one file after another. Iteration stops at the first
// error, such as a corrupt file or an unsupported value type.
func (b *Backup) All(ctx context.Context) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		each := func(e Entry) error {
			if !yield(e, nil) {
				return errStop
			}
			return nil
		}
		for i := range b.Files {
			in, err := b.dir.Open(b.Files[i].Name)
			if err == nil {
				err = walk(ctx, in, &b.Manifest, &b.Files[i], each)
			}
			if err == errStop {
				return
			}
			if err != nil {
				yield(Entry{}, err)
				return
			}
		}
	}
}

// walk calls fn for every entry in the open file in, after checking its header against the manifest
// m and the description f. It closes in.
func walk(ctx context.Context, in snapshot.File, m *Manifest, f *File, fn func(Entry) error) error {
	j := joiner{path: in.Name(), emit: func(e *store.Entry) error {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		value := e.Value
		if e.Kind != store.KindString {
			value = types.Table().Dump(e)
		}
		return fn(Entry{
			Key:      e.Key,
			Value:    value,
			Typed:    e.Kind != store.KindString,
			ExpireAt: e.ExpireAt,
			Version:  e.Version,
			File:     f.Name,
		})
	}}
	defer j.close()
	_, err := snapshot.LoadFile(in, func(s snapshot.Meta) (snapshot.Sink, error) {
		return snapshot.Each(j.add), checkMeta(j.path, &s, m, f)
	})
	if err == nil {
		err = j.flush()
	}
	return err
}
