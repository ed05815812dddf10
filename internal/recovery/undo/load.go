package undo

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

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

// NextVersionOffset returns the version offset for a cluster that is restored from the plan. Key
// versions are derived from a log index plus this offset. The result exceeds the archived cluster's
// offset by its highest known index and by a margin that grows with the age of the state, so that
// the restored cluster does not reissue versions that clients have already seen.
func (p *Plan) NextVersionOffset(now time.Time) wire.VersionOffset {
	return p.past.VersionOffset.Next(p.past.Ends.MaxIndex(), now.Sub(p.Time))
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
