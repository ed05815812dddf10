package snapshot

import (
	"cmp"
	"context"
	"io"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Sink receives the entries of one snapshot, each once, in no particular order. A large collection
// comes in several parts, one directly after the other: see store.Table.Load. A call has between 1
// and sinkEntries entries, so that a table can sort them by stripe. They and their slices are
// valid until the call returns.
type Sink = func([]store.Entry) error

const sinkEntries = store.LoadAtOnce

// Each returns a Sink that calls fn for each entry.
func Each(fn func(*store.Entry) error) Sink {
	return func(entries []store.Entry) error {
		for i := range entries {
			if err := fn(&entries[i]); err != nil {
				return err
			}
		}
		return nil
	}
}

// Load reads one file. When header, footer and state have been verified, it calls open once, with the state
// and the exact number of entries. open returns the Sink for the entries. Blocks are verified as they are
// read, so the Sink may receive entries before damage is found in a later block. After any error the caller
// must discard all of them.
func Load(fs vfs.FS, path string, open func(Meta) (Sink, error)) (Meta, error) {
	return load(context.Background(), fs, path, nil, open, nil, 0)
}

// File is an open snapshot file, which need not be on a disk. A vfs.File is one.
type File interface {
	io.ReaderAt
	io.Closer
	Size() (int64, error)
	Name() string // the path or URL, for errors
}

// LoadFile is Load for an open file, which it closes.
func LoadFile(f File, open func(Meta) (Sink, error)) (Meta, error) {
	return LoadFiltered(f, nil, open)
}

// VerifyFile is Verify for an open file, which it closes.
func VerifyFile(f File) (Info, error) {
	r, err := newReader(f, f.Name())
	if err != nil {
		return Info{}, err
	}
	defer r.Close()
	return r.verify(context.Background(), nil)
}

// Verify reads a whole file and makes all the checks of Load. The result includes State.
func Verify(fs vfs.FS, path string) (Info, error) {
	return verify(context.Background(), fs, path, nil)
}

func verify(ctx context.Context, fs vfs.FS, path string, duty *DutyCycle) (Info, error) {
	r, err := openReader(fs, path)
	if err != nil {
		return Info{}, err
	}
	defer r.Close()
	return r.verify(ctx, duty)
}

func (r *fileReader) verify(ctx context.Context, duty *DutyCycle) (Info, error) {
	if err := r.readState(ctx); err != nil {
		return Info{}, err
	}
	info := r.info()
	look := func(e *store.Entry) error {
		info.MaxKind = max(info.MaxKind, e.Kind)
		info.Payload += int64(len(e.Key) + len(e.Value))
		if database.IsDefinitions(e.Key, e.Value) {
			info.Hidden++
		}
		return nil
	}
	if err := r.each(ctx, duty.Sink(ctx, Each(look)), nil); err != nil {
		return Info{}, err
	}
	return info, nil
}

// load is Load with an optional check of the header, a context, progress, and a number of
// further goroutines that call the Sink.
func load(ctx context.Context, fs vfs.FS, path string, check func(string, Meta) error,
	open func(Meta) (Sink, error), progress func(int64), helpers int,
) (Meta, error) {
	r, err := openReader(fs, path)
	if err != nil {
		return Meta{}, err
	}
	defer r.Close()
	if check != nil {
		if err := check(path, r.h.Meta); err != nil {
			return Meta{}, err
		}
	}
	return r.load(ctx, open, progress, helpers)
}

func (r *fileReader) load(
	ctx context.Context, open func(Meta) (Sink, error), progress func(int64), helpers int,
) (Meta, error) {
	if err := r.readState(ctx); err != nil {
		return Meta{}, err
	}
	if progress != nil {
		progress(r.off - headerBytes)
	}
	sink, err := open(r.h.Meta)
	if err != nil {
		return Meta{}, err
	}
	if helpers > 0 {
		r.helpers = startHelpers(helpers, sink)
	}
	err = r.each(ctx, sink, progress)
	if helpers > 0 {
		err = cmp.Or(err, r.helpers.finish())
	}
	if err != nil {
		return Meta{}, err
	}
	return r.h.Meta, nil
}

// ReadInfo reads and verifies header, footer and state of a file.
func ReadInfo(fs vfs.FS, path string) (Info, error) {
	r, err := openReader(fs, path)
	if err != nil {
		return Info{}, err
	}
	defer r.Close()
	err = r.readState(context.Background())
	return r.info(), err
}
