package undo

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/history"
	"github.com/prakashpandey/vegadb/internal/history/redo"
	"github.com/prakashpandey/vegadb/internal/tools/archive"
	"github.com/prakashpandey/vegadb/internal/types"
)

// FromArchive returns the history in an archive. It needs no running cluster.
func FromArchive(r *archive.Reader) *Past {
	return &Past{Source: r, Inventory: r.Inventory, Ends: r.Ends, events: archivedEvents{r}, archive: r}
}

// Latest returns the target with all writes that the history has.
func Latest() Target { return Target{time: math.MaxInt64} }

// archivedEvents has the flushes and swaps of an archive, as commands.
type archivedEvents struct{ *archive.Reader }

func (a archivedEvents) Read(_ context.Context, partition int, after uint64) (history.Page, error) {
	page, err := a.ReadEvents(partition, after)
	if err == nil {
		err = redo.AsCommands(types.Table(), &page)
	}
	return page, err
}

// lateInArchive returns the partitions whose base may have a part of a transaction after the cut. The records cannot
// tell, because the other parts may never have been uploaded. So each base says what it needs.
func (p *Plan) lateInArchive() (late []int) {
	cut := byPartition(p.Cut)
	unmet := func(need history.Cursor) bool { return !archive.Reaches(cut[need.Partition], need) }
	for partition, b := range p.bases {
		if slices.ContainsFunc(p.past.archive.Base(b).Needs, unmet) {
			late = append(late, partition)
		}
	}
	return late
}

// usualDelay is more than the partitions of an archive differ while all uploads work.
const usualDelay = 5 * time.Second

// LeftOut returns the time of the oldest write that a state from an archive lacks, although the archive has it and
// the state has much later ones. That write waits for a transaction of which a part was never uploaded, or was
// deleted. It may also be the time of a split whose new partition has no objects. The result is zero if there is none.
func (p *Plan) LeftOut(ctx context.Context) (oldest time.Time, err error) {
	if p.past.archive == nil {
		return oldest, nil
	}
	for child, ms := range p.splitAt {
		if at := time.UnixMilli(ms); p.past.archive.Lacks(child) && (oldest.IsZero() || at.Before(oldest)) {
			oldest = at
		}
	}
	ends := byPartition(p.past.Ends)
	for _, c := range p.Cut {
		if c.Index >= ends[c.Partition].Index {
			continue
		}
		page, err := p.past.Source.Read(ctx, c.Partition, c.Index)
		if err != nil {
			return oldest, err
		}
		if len(page.Records) == 0 {
			continue
		}
		at := time.UnixMilli(page.Records[0].Time)
		if p.Time.Sub(at) > usualDelay && (oldest.IsZero() || at.Before(oldest)) {
			oldest = at
		}
	}
	return oldest, nil
}

// BaseSize returns the entries and the bytes of the snapshots that a plan of an archive reads.
func (p *Plan) BaseSize() (entries uint64, bytes int64) {
	for _, b := range p.bases {
		whole := p.past.archive.Base(b)
		entries += whole.Entries
		bytes += whole.Bytes
	}
	return entries, bytes
}
