package snapshot

import (
	"cmp"
	"context"
	"io"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Sink is a callback that receives the entries of one snapshot. Each entry is delivered once, in no
// particular order. A large collection is delivered as several consecutive parts (see
// store.Table.Load).
//
// Each call receives between 1 and sinkEntries entries, which allows a table to sort them by lock
// stripe. The entries and the memory that they point to are valid only until the call returns.
type Sink = func([]store.Entry) error

const sinkEntries = store.LoadBatchSize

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

// Load reads one snapshot file. After verifying the header, footer and state, it calls open once
// with the state and the exact number of entries, and passes the entries to the Sink that open
// returns.
//
// Blocks are verified as they are read, so the Sink may receive some entries before corruption is
// detected in a later block. If Load returns an error, the caller must discard all the entries that
// it received.
func Load(fs vfs.FS, path string, open func(Meta) (Sink, error)) (Meta, error) {
	return load(context.Background(), fs, path, nil, open, nil, 0)
}

// File is an open snapshot file, which does not have to be on a local disk. A vfs.File satisfies
// this interface.
type File interface {
	io.ReaderAt
	io.Closer
	Size() (int64, error)
	Name() string // the path or URL, for error messages
}

// LoadFile is like Load, but reads from an open file and closes it.
func LoadFile(f File, open func(Meta) (Sink, error)) (Meta, error) {
	return LoadFiltered(f, nil, open)
}

// Bookmark records the position of a block in an open file, so that loading can be restarted from
// there.
type Bookmark struct{ reader fileReader }

// LoadTracked is like LoadFile, but does not close the file. During each call to the Sink,
// *position identifies the block in which the first of the delivered entries begins.
func LoadTracked(f File, position *Bookmark, open func(Meta) (Sink, error)) (Meta, error) {
	r := &fileReader{f: f, path: f.Name(), position: position}
	if err := r.readEnds(); err != nil {
		return Meta{}, err
	}
	return r.load(context.Background(), open, nil, 0)
}

// Load rereads the file from the bookmark until it reaches the end or the Sink returns an error. It
// does not affect other loads of the same file.
func (b *Bookmark) Load(ctx context.Context, sink Sink) error {
	r := b.reader
	return r.readEntries(ctx, sink, nil)
}

// VerifyFile is like Verify, but reads from an open file and closes it.
func VerifyFile(f File) (Info, error) {
	r, err := newReader(f, f.Name())
	if err != nil {
		return Info{}, err
	}
	defer r.Close()
	return r.verify(context.Background(), nil)
}

// Verify reads an entire file and performs the same checks as Load. The result includes State.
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

// verify reads the rest of the file, and gathers the statistics in Info from its entries.
func (r *fileReader) verify(ctx context.Context, duty *DutyCycle) (Info, error) {
	if err := r.readState(ctx); err != nil {
		return Info{}, err
	}
	info := r.info()
	tally := func(e *store.Entry) error {
		info.MaxKind = max(info.MaxKind, e.Kind)
		info.Payload += int64(len(e.Key) + len(e.Value))
		// Search index definitions are stored as entries, but clients do not see them as keys.
		if database.IsDefinitions(e.Key, e.Value) {
			info.Hidden++
		}
		if database.IsHigh(e.Key) {
			info.Databases = max(info.Databases, database.Of(e.Key)+1)
		}
		return nil
	}
	if err := r.readEntries(ctx, duty.Sink(ctx, Each(tally)), nil); err != nil {
		return Info{}, err
	}
	return info, nil
}

// load is the general form of Load. If prepare is not nil, it is called to check and configure the
// reader before any block is read. If progress is not nil, it receives the number of bytes read.
// helpers is the number of additional goroutines that call the Sink.
func load(ctx context.Context, fs vfs.FS, path string, prepare func(*fileReader) error,
	open func(Meta) (Sink, error), progress func(int64), helpers int,
) (Meta, error) {
	r, err := openReader(fs, path)
	if err != nil {
		return Meta{}, err
	}
	defer r.Close()
	if prepare != nil {
		if err := prepare(r); err != nil {
			return Meta{}, err
		}
	}
	return r.load(ctx, open, progress, helpers)
}

// load reads the state, calls open, and passes all entries to the Sink that open returns.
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
	err = r.readEntries(ctx, sink, progress)
	if helpers > 0 {
		err = cmp.Or(err, r.helpers.finish())
	}
	if err != nil {
		return Meta{}, err
	}
	return r.h.Meta, nil
}

// ReadInfo reads and verifies a file's header, footer and state.
func ReadInfo(fs vfs.FS, path string) (Info, error) {
	r, err := openReader(fs, path)
	if err != nil {
		return Info{}, err
	}
	defer r.Close()
	err = r.readState(context.Background())
	return r.info(), err
}
