package backup

import (
	"context"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/rdb"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/storage/store"
	"github.com/prakashpandey/vegadb/internal/types"
)

// LibrarySources returns the source code of each function library in the backup.
func (m *Manifest) LibrarySources() [][]byte {
	sources, _ := rdb.RestoreLibraries(m.Functions) // validated when the manifest was read or written
	return sources
}

// Load streams the entries of every file to sinks, which are callbacks that receive batches of
// entries in the form that store.Table.Load expects. It reads up to workers files concurrently. It
// calls newSink before each file, and calls done with the file's size afterward, even if the file
// could not be read.
//
// Each file is read only once, so a sink may receive entries before corruption is detected. If Load
// returns an error, the caller must discard everything that the sinks received.
func (b *Backup) Load(ctx context.Context, workers int, newSink func() snapshot.Sink, done func(bytes int64)) error {
	return timeutil.Parallel(ctx, len(b.Files), workers, func(ctx context.Context, i int) error {
		defer done(b.Files[i].Bytes)
		return b.load(ctx, &b.Files[i], newSink())
	})
}

func (b *Backup) load(ctx context.Context, f *File, sink snapshot.Sink) error {
	in, err := b.dir.Open(f.Name)
	if err != nil {
		return err
	}
	return loadFile(ctx, in, &b.Manifest, f, sink)
}

// loadFile streams the entries of the open file in to sink, after checking its header against the
// manifest m and the description f. It closes in.
func loadFile(ctx context.Context, in snapshot.File, m *Manifest, f *File, sink snapshot.Sink) error {
	checkedSink := func(entries []store.Entry) error {
		for i := range entries {
			if kind := entries[i].Kind; types.Table().TypeOf(kind) == nil {
				return errKind(in.Name(), kind)
			}
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return sink(entries)
	}
	_, err := snapshot.LoadFile(in, func(s snapshot.Meta) (snapshot.Sink, error) {
		return checkedSink, checkMeta(in.Name(), &s, m, f)
	})
	return err
}
