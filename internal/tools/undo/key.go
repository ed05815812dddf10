package undo

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/client"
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

// Stored returns the key as the tables and the records have it.
func (k Key) Stored() []byte { return database.AppendKey(nil, k.Database, []byte(k.Name)) }

// topologyPause is the wait for a topology that includes the latest split.
const topologyPause = 100 * time.Millisecond

// spansOf returns the parts of the logs that can have changes of a key, oldest first. Each one but the last ends with
// the split that has passed the key to the next partition. Whether the nodes still have the records does not matter.
func (r *running) spansOf(ctx context.Context, key Key) ([]changelog.Span, error) {
	slot := int(ring.Slot(key.Stored()))
	for {
		t, err := r.db.Topology(ctx)
		if err != nil {
			return nil, err
		}
		var numbers []int
		for number, p := range t.Partitions {
			if p.FirstSlot <= p.LastSlot {
				numbers = append(numbers, number)
			}
		}
		ends, err := r.EndsOf(ctx, numbers)
		if err != nil {
			return nil, err
		}
		unknown := func(child changelog.Cursor) bool { return !slices.Contains(numbers, child.Partition) }
		for _, end := range ends {
			if hasSlot(t.Partitions[end.Partition], slot) && !slices.ContainsFunc(end.Children, unknown) {
				return spansUpTo(end.Cursor, ends), nil
			}
		}
		if !timeutil.Sleep(ctx, topologyPause) {
			return nil, ctx.Err()
		}
	}
}

func hasSlot(p client.TopologyPartition, slot int) bool {
	return p.FirstSlot <= slot && slot <= p.LastSlot
}

// spansUpTo returns the log of a partition up to a cursor, preceded by those of its ancestors up to their splits.
func spansUpTo(last changelog.Cursor, ends []changelog.End) []changelog.Span {
	span := changelog.Span{Partition: last.Partition, Last: last.Index}
	for _, parent := range ends {
		for _, child := range parent.Children {
			if child.Partition == last.Partition {
				span.After = child.Index
				split := changelog.Cursor{Partition: parent.Partition, Index: child.Index}
				return append(spansUpTo(split, ends), span)
			}
		}
	}
	return []changelog.Span{span}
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
func (p *Past) eachRecord(
	ctx context.Context, span changelog.Span, timeline changelog.Timeline, visit func(*changelog.Record) error,
) error {
	at := changelog.Cursor{Partition: span.Partition, Index: span.After, Timeline: timeline}
	for at.Index < span.Last {
		page, err := p.Source.Read(ctx, at.Partition, at.Index)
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

// plansKeyAlone reports whether planKey can serve a target. A standby needs all partitions: see checkStandby.
func (r *running) plansKeyAlone(ctx context.Context, target Target) bool {
	if target.key == nil || target.event != 0 {
		return false
	}
	t, err := r.db.Topology(ctx)
	return err == nil && !t.Standby
}

// planKey is Plan for a single key and a time. One key cannot show a torn transaction, so the plan leaves out the
// partitions that never had the key. It includes exactly the changes that History lists up to that time.
func (p *Past) planKey(ctx context.Context, cluster *running, target Target) (*Plan, error) {
	spans, err := cluster.spansOf(ctx, *target.key)
	if err != nil {
		return nil, err
	}
	base, spans := p.fromNewestBase(spans, target)
	plan := &Plan{past: p, target: target, bases: map[int]changelog.BaseSnapshot{base.Partition: base}}
	if base.Time != 0 {
		plan.Time = time.UnixMilli(base.Time)
	}
	timeline := base.Timeline
	for _, span := range spans {
		cut := changelog.Cursor{Partition: span.Partition, Index: span.After}
		err := p.eachRecord(ctx, span, timeline, func(r *changelog.Record) error {
			if target.excludes(span.Partition, r) {
				return errFound
			}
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
	return plan, nil
}
