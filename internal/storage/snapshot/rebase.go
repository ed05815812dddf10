package snapshot

import (
	"context"
	"fmt"
	"iter"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Rebase copies the entries of the snapshot at path into a new snapshot in dir, which is described
// by m. If path is empty, the new snapshot has no entries. The state is copied as well, unless
// m.State is set.
//
// The new snapshot presents the data from an earlier index as the data at a later one, so the
// effects of the log records in between are lost. Rebase is intended for repairs in which those
// records can no longer be applied.
func Rebase(ctx context.Context, fs vfs.FS, dir, path string, m Meta) (Info, error) {
	if path == "" {
		return Write(ctx, fs, dir, m, nil, WriteOptions{})
	}
	if m.State == nil {
		from, err := ReadInfo(fs, path)
		if err != nil {
			return Info{}, fmt.Errorf("read %s: %w", path, err)
		}
		m.State = from.State
	}
	// load pushes entries to a callback, whereas Write pulls them from a Source. iter.Pull connects
	// the two without buffering the file.
	src := &fileSource{}
	next, stop := iter.Pull(func(yield func([]store.Entry) bool) {
		_, src.err = load(ctx, fs, path, nil, func(Meta) (Sink, error) {
			return func(entries []store.Entry) error {
				if !yield(entries) {
					return context.Canceled // the writer failed and will report why
				}
				return nil
			}, nil
		}, nil, 0)
	})
	defer stop()
	src.next = next
	return Write(ctx, fs, dir, m, src, WriteOptions{
		// Corruption in the middle of the source file just makes the entries end early, so check
		// for it before the new snapshot is published.
		BeforePublish: func(context.Context) error {
			if src.err != nil {
				return fmt.Errorf("read %s: %w", path, src.err)
			}
			return nil
		},
	})
}

// fileSource is a Source that yields the entries of a snapshot file. The iterator behind iter.Pull
// writes to its fields, which is safe because the iterator never runs concurrently with its
// consumer.
type fileSource struct {
	next func() ([]store.Entry, bool)
	err  error
}

func (p *fileSource) Next(dst []store.Entry) []store.Entry {
	entries, _ := p.next()
	return append(dst[:0], entries...)
}
