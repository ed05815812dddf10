package undo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/base/timeutil"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/ring"
)

// Key is a key in one database.
type Key struct {
	Database int
	Name     string
}

// Stored returns the key in the form that tables and records use.
func (k Key) Stored() []byte { return database.AppendKey(nil, k.Database, []byte(k.Name)) }

// topologyPause is the wait for a topology that includes the latest split.
const topologyPause = 100 * time.Millisecond

var errNoLeader = errors.New("no leader answers: see vega-client cluster status")

// endOf returns the end of a partition's log. It waits for a failover, but not for a lost quorum.
func (r *running) endOf(ctx context.Context, partition int) (changelog.End, error) {
	limited, cancel := context.WithTimeout(ctx, askWithin)
	defer cancel()
	ends, err := r.EndsOf(limited, []int{partition})
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("partition %d: %w", partition, errNoLeader)
	}
	return ends[0], err
}

// spansOf returns the parts of the logs that can contain changes of a key, oldest first. Each one but the last ends
// with the split that moved the key to the next partition. Whether the nodes still have the records does not matter.
// roots is the number of partitions before the first split.
func (r *running) spansOf(ctx context.Context, key Key, roots int) (spans []changelog.Span, err error) {
	slot := int(ring.Slot(key.Stored()))
	candidates := make([]changelog.Cursor, roots)
	for number := range candidates {
		candidates[number].Partition = number
	}
	for {
		start, found, err := r.ownerOf(ctx, slot, candidates)
		if err != nil || !found {
			return spans, err
		}
		end, err := r.endOf(ctx, start.Partition)
		if err != nil {
			return nil, err
		}
		if len(spans) > 0 {
			spans[len(spans)-1].Last = start.Index
		}
		spans = append(spans, changelog.Span{Partition: start.Partition, After: start.Index, Last: end.Index})
		candidates = end.Children
	}
}

// ownerOf returns the one of some sibling partitions that was created with a slot. A partition's first slot never
// changes, so it is the last one that starts at or before that slot.
func (r *running) ownerOf(
	ctx context.Context, slot int, siblings []changelog.Cursor,
) (owner changelog.Cursor, found bool, err error) {
	closest := -1
	for _, sibling := range siblings {
		first, err := r.firstSlot(ctx, sibling.Partition)
		if err != nil {
			return owner, false, err
		}
		if closest < first && first <= slot {
			closest = first
			owner = sibling
		}
	}
	return owner, closest >= 0, nil
}

// firstSlot waits until the topology includes a partition, and returns its first slot.
func (r *running) firstSlot(ctx context.Context, partition int) (int, error) {
	for {
		t, err := r.db.Topology(ctx)
		if err != nil {
			return 0, err
		}
		if partition < len(t.Partitions) {
			if p := t.Partitions[partition]; p.FirstSlot <= p.LastSlot {
				return p.FirstSlot, nil
			}
		}
		if !timeutil.Sleep(ctx, topologyPause) {
			return 0, ctx.Err()
		}
	}
}

// fromNewestBase returns the newest base snapshot within the spans of a key that is not after the target, and the
// spans from there on. It may be the empty partition at the beginning.
func (p *Past) fromNewestBase(spans []changelog.Span, target Target) (changelog.BaseSnapshot, []changelog.Span) {
	all := p.candidates(target)
	for i, span := range slices.Backward(spans) {
		for _, base := range all[span.Partition] {
			hasKey := i == len(spans)-1 || base.Index < span.Last
			if hasKey {
				spans[i].After = base.Index
				return base, spans[i:]
			}
		}
	}
	return changelog.BaseSnapshot{Cursor: changelog.Cursor{Partition: spans[0].Partition}}, spans
}

// eachRecord visits the records of a span, one page at a time. It stops at a gap, and at the first error. timeline is
// the one that the log must have at the start of the span; 0: any.
func eachRecord(
	ctx context.Context, source changelog.Source, span changelog.Span, timeline changelog.Timeline,
	visit func(*changelog.Record) error,
) error {
	at := changelog.Cursor{Partition: span.Partition, Index: span.After, Timeline: timeline}
	for at.Index < span.Last {
		page, err := source.Read(ctx, at.Partition, at.Index)
		if err != nil {
			return err
		}
		if page.Last == at.Index {
			return &changelog.GapError{Partition: at.Partition, After: at.Index}
		}
		if err := page.Lineage.Check(at); err != nil {
			return err
		}
		for i := 0; i < len(page.Records) && page.Records[i].Index <= span.Last; i++ {
			if err := visit(&page.Records[i]); err != nil {
				return err
			}
		}
		at.Index = page.Last
		at.Timeline = page.Lineage.At(page.Last)
	}
	return nil
}

// canPlanKey reports whether planKey can serve a target. A standby needs all partitions: see checkStandby.
func (r *running) canPlanKey(ctx context.Context, target Target) bool {
	if target.key == nil || target.event != 0 {
		return false
	}
	if target.change != 0 {
		return true
	}
	t, err := r.db.Topology(ctx)
	return err == nil && !t.Standby
}

// planKey is Plan for a single key, and a time or a change. One key cannot show a torn transaction, so the plan leaves
// out the partitions that never had the key. It includes exactly the changes that History lists up to the target.
func (p *Past) planKey(ctx context.Context, cluster *running, target Target) (*Plan, error) {
	spans, err := cluster.spansOf(ctx, *target.key, p.Roots)
	if err != nil {
		return nil, err
	}
	base, spans := p.fromNewestBase(spans, target)
	plan := &Plan{past: p, pages: newPageLog(p.Source), target: target}
	plan.bases = map[int]changelog.BaseSnapshot{base.Partition: base}
	if base.Time != 0 {
		plan.Time = time.UnixMilli(base.Time)
	}
	timeline := base.Timeline
	var hasRecords, hasBatches bool
	for _, span := range spans {
		cut := changelog.Cursor{Partition: span.Partition, Index: span.After}
		err := eachRecord(ctx, plan.pages, span, timeline, func(r *changelog.Record) error {
			if target.excludes(span.Partition, r) {
				return errFound
			}
			hasRecords = true
			hasBatches = hasBatches || len(r.Batch.Members) > 0
			cut.Index = r.Index
			plan.Time = time.UnixMilli(r.Time)
			return nil
		})
		plan.Cut = append(plan.Cut, cut)
		if errors.Is(err, errFound) {
			break
		}
		if err != nil {
			return nil, err
		}
		timeline = 0
	}
	slices.SortFunc(plan.Cut, func(a, b changelog.Cursor) int { return a.Partition - b.Partition })
	// A standby applies each write in a batch with its state. A base snapshot does not show how it was written.
	mayBeStandby := hasBatches || (!hasRecords && base.Index > 0)
	if mayBeStandby && target.isTime() {
		return plan, plan.checkFormerStandby(ctx, cluster)
	}
	return plan, nil
}

// checkFormerStandby applies checkStandby to the plan for a single key, because the cluster may have been promoted
// since the target. Few clusters were, so the check is skipped if the partition with the state cannot be read.
func (p *Plan) checkFormerStandby(ctx context.Context, cluster *running) error {
	state := Key{Name: changelog.StandbyKey}
	if *p.target.key == state {
		return nil
	}
	other, err := p.past.planKey(ctx, cluster, p.target.Only(&state))
	if err == nil && !slices.Equal(other.Cut, p.Cut) { // otherwise, replaying p does the check
		_, err = other.Value(ctx, state, 2)
	}
	if _, gap := errors.AsType[*changelog.GapError](err); gap || errors.Is(err, errNoLeader) {
		return nil
	}
	return err
}
