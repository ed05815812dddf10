package undo

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/protocol/wire"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/types"
)

// Load rebuilds the planned state and passes its entries to sinks created by newSink, one for each
// base snapshot. It is the equivalent of backup.Backup.Load for a plan that comes from an archive,
// which is an uploaded copy of a cluster's change log. A partition is rebuilt by replaying its log
// on top of an older snapshot, its base snapshot.
//
// Each worker holds one partition in memory at a time, and calls done with the size of that
// partition's base snapshot when it has finished.
func (p *Plan) Load(ctx context.Context, workers int, newSink func() snapshot.Sink, done func(bytes int64)) error {
	bases := slices.Collect(maps.Values(p.bases))
	return timeutil.Parallel(ctx, len(bases), workers, func(ctx context.Context, i int) error {
		defer done(p.past.archive.Base(bases[i]).Bytes)
		return p.newWriter(sinkOutput{newSink()}, Selection{}).fromBase(ctx, bases[i])
	})
}

// Versions returns what the plan's history knows about its cluster's key versions.
func (p *Plan) Versions() wire.VersionMark {
	return wire.VersionMark{Offset: p.past.VersionOffset, Index: p.past.Ends.MaxIndex(), At: p.Time}
}

// sinkOutput is an output that passes each partition's entries to a snapshot.Sink.
type sinkOutput struct{ sink snapshot.Sink }

// Add passes one partition's entries to the sink. The partition number and log index are not
// needed.
func (l sinkOutput) Add(ctx context.Context, _ int, _ uint64, entries snapshot.Source) error {
	for batch := entries.Next(nil); len(batch) > 0; batch = entries.Next(batch) {
		for i := range batch {
			if kind := batch[i].Kind; types.Table().TypeOf(kind) == nil {
				return fmt.Errorf("this binary does not support values of type %d: use a newer version", kind)
			}
		}
		if err := l.sink(batch); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}
