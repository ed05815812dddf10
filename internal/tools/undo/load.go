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

// Load is backup.Backup.Load for the state of an archive. It needs the memory of as many partitions as it
// has workers.
func (p *Plan) Load(ctx context.Context, workers int, newSink func() snapshot.Sink, done func(bytes int64)) error {
	bases := slices.Collect(maps.Values(p.bases))
	return timeutil.Parallel(ctx, len(bases), workers, func(ctx context.Context, i int) error {
		defer done(p.past.archive.Base(bases[i]).Bytes)
		return p.newWriter(loading{newSink()}, Selection{}).fromBase(ctx, bases[i])
	})
}

// NextVersionOffset is backup.Manifest.NextVersionOffset for the state of an archive.
func (p *Plan) NextVersionOffset(now time.Time) wire.VersionOffset {
	return p.past.VersionOffset.Next(p.past.Ends.MaxIndex(), now.Sub(p.Time))
}

// loading passes the entries of partitions to a sink.
type loading struct{ sink snapshot.Sink }

func (l loading) Add(ctx context.Context, _ int, _ uint64, entries snapshot.Source) error {
	for some := entries.Next(nil); len(some) > 0; some = entries.Next(some) {
		for i := range some {
			if kind := some[i].Kind; types.Table().TypeOf(kind) == nil {
				return fmt.Errorf("this program does not know values of type %d: use a newer version", kind)
			}
		}
		if err := l.sink(some); err != nil {
			return err
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
	}
	return nil
}
