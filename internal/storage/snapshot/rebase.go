package snapshot

import (
	"context"
	"fmt"
	"iter"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// Rebase writes the entries of the snapshot at path as a new snapshot of m in dir. An empty path means no
// entries. The new snapshot declares the data of an earlier index to be the data of a later one, so the log
// records in between are lost. It is for repairs, when these records cannot be applied any more. The state
// comes from the file, unless m has a state.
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
	src := &pulled{}
	next, stop := iter.Pull(func(yield func([]store.Entry) bool) {
		_, src.err = load(ctx, fs, path, nil, func(Meta) (Sink, error) {
			return func(entries []store.Entry) error {
				if !yield(entries) {
					return context.Canceled // the writer has failed and returns the reason
				}
				return nil
			}, nil
		}, nil, 0)
	})
	defer stop()
	src.next = next
	return Write(ctx, fs, dir, m, src, WriteOptions{
		// If the file proves damaged in the middle, the entries end early. This check finds the damage
		// before the new snapshot is published.
		BeforePublish: func(context.Context) error {
			if src.err != nil {
				return fmt.Errorf("read %s: %w", path, src.err)
			}
			return nil
		},
	})
}

// pulled is a Source for the entries of a file. The other side of iter.Pull writes its fields, but never
// runs at the same time.
type pulled struct {
	next func() ([]store.Entry, bool)
	err  error
}

func (p *pulled) Next(dst []store.Entry) []store.Entry {
	entries, _ := p.next()
	return append(dst[:0], entries...)
}
