package undo

import (
	"context"
	"fmt"
	"sync"

	"github.com/prakashpandey/vegadb/internal/history/redo"
	"github.com/prakashpandey/vegadb/internal/storage/snapshot"
	"github.com/prakashpandey/vegadb/internal/types"
)

// Load is backup.Backup.Load for the state of an archive. It needs the memory of as many partitions as it
// has workers.
func (p *Plan) Load(ctx context.Context, workers int, newSink func() snapshot.Sink, done func(bytes int64)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	cut := byPartition(p.Cut)
	var all sync.WaitGroup
	turns := make(chan struct{}, workers)
	for _, base := range p.bases {
		turns <- struct{}{}
		if ctx.Err() != nil {
			break
		}
		w := &writer{Plan: p, out: loading{newSink()}, cut: cut, applier: redo.NewApplier(types.Table())}
		all.Go(func() {
			if err := w.fromBase(ctx, base); err != nil {
				cancel(err)
			}
			done(p.past.archive.Base(base).Bytes)
			<-turns
		})
	}
	all.Wait()
	return context.Cause(ctx)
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
