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

// This file implements the fast path for restoring or inspecting a single key. A key's earlier
// value is rebuilt by replaying the change log on top of an older snapshot, called a base snapshot.
// Instead of reading the log of every partition, the fast path traces the key's hash slot through
// the partition splits, and reads only the log ranges (spans) in which the key could have changed.
//
// A split moves a partition's upper slots to a new partition, whose log continues from the parent's
// index. For example, if partition 0 split at index 50 and the key moved to partition 4, whose log
// now ends at 80, the spans are (0, 50] of partition 0 and (50, 80] of partition 4.

// Key identifies a key in a specific database.
type Key struct {
	Database int
	Name     string
}

// Stored returns the key's internal encoding, as used in tables and records.
func (k Key) Stored() []byte { return database.AppendKey(nil, k.Database, []byte(k.Name)) }

// topologyPause is the polling interval while waiting for the topology to reflect the latest split.
const topologyPause = 100 * time.Millisecond

var errNoLeader = errors.New("no leader is responding: see vega-client cluster status")

// endOf returns the end of a partition's log. It waits long enough for a failover, but gives up if
// the partition has lost its quorum.
func (r *liveSource) endOf(ctx context.Context, partition int) (changelog.End, error) {
	timeoutCtx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	ends, err := r.EndsOf(timeoutCtx, []int{partition})
	if err != nil && timeoutCtx.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("partition %d: %w", partition, errNoLeader)
	}
	return ends[0], err
}

// spansOf returns the ranges of partition logs that can contain changes to key, oldest first. Every
// span except the last ends with the split that moved the key to the next partition. The spans are
// returned whether or not the nodes still have their records. roots is the number of partitions
// before the first split.
func (r *liveSource) spansOf(ctx context.Context, key Key, roots int) (spans []changelog.Span, err error) {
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

// ownerOf returns the partition among siblings that owned slot when it was created. A partition's
// first slot never changes, so the owner is the sibling with the highest first slot that is not
// above slot.
func (r *liveSource) ownerOf(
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
func (r *liveSource) firstSlot(ctx context.Context, partition int) (int, error) {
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

// fromNewestBase finds the newest base snapshot within a key's spans that is not after the target.
// It returns that snapshot and the spans that follow it. The snapshot may be the empty initial
// state of a partition.
func (p *Past) fromNewestBase(spans []changelog.Span, target Target) (changelog.BaseSnapshot, []changelog.Span) {
	all := p.candidates(target)
	for i, span := range slices.Backward(spans) {
		for _, base := range all[span.Partition] {
			// A parent's snapshot contains the key only if it was taken before the split that moved
			// the key away.
			hasKey := i == len(spans)-1 || base.Index < span.Last
			if hasKey {
				spans[i].After = base.Index
				return base, spans[i:]
			}
		}
	}
	return changelog.BaseSnapshot{Cursor: changelog.Cursor{Partition: spans[0].Partition}}, spans
}

// eachRecord calls visit for each record in span, reading one page at a time. It stops at the first
// error, and treats a gap as an error.
//
// A timeline identifies one version of a log's history, so that records that reuse the indexes of
// lost writes are not mistaken for them. The log must be on the given timeline at the start of the
// span, unless timeline is 0.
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
		if err := page.Timelines.Check(at); err != nil {
			return err
		}
		for i := 0; i < len(page.Records) && page.Records[i].Index <= span.Last; i++ {
			if err := visit(&page.Records[i]); err != nil {
				return err
			}
		}
		at.Index = page.Last
		at.Timeline = page.Timelines.At(page.Last)
	}
	return nil
}

// canPlanKey reports whether planKey can handle the target. For a target time on a standby (a
// cluster that replicates another), all partitions are needed. A standby's log times lag behind its
// source's, and checkStandby needs the stored replication state to detect writes from after the
// target.
func (r *liveSource) canPlanKey(ctx context.Context, target Target) bool {
	if target.key == nil || target.event != 0 {
		return false
	}
	if target.change != 0 {
		return true
	}
	t, err := r.db.Topology(ctx)
	return err == nil && !t.Standby
}

// planKey is a cheaper version of Plan for a single key, where the target is a time or a change. A
// single key cannot expose a torn transaction, so the plan omits the partitions that never held the
// key. It includes exactly the changes that History lists up to the target.
func (p *Past) planKey(ctx context.Context, cluster *liveSource, target Target) (*Plan, error) {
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
	// A standby applies every write in a cross-partition batch, together with its replication
	// state, so batches suggest a standby. If there is only a base snapshot, we cannot tell how it
	// was written.
	mayBeStandby := hasBatches || (!hasRecords && base.Index > 0)
	if mayBeStandby && target.isTime() {
		return plan, plan.checkFormerStandby(ctx, cluster)
	}
	return plan, nil
}

// checkFormerStandby applies checkStandby to a single-key plan, because the cluster may have been a
// standby at the target time and been promoted since. This is rare, so the check is skipped if the
// partition that holds the standby state cannot be read.
func (p *Plan) checkFormerStandby(ctx context.Context, cluster *liveSource) error {
	stateKey := Key{Name: changelog.StandbyKey}
	if *p.target.key == stateKey {
		return nil
	}
	statePlan, err := p.past.planKey(ctx, cluster, p.target.Only(&stateKey))
	if err == nil && !slices.Equal(statePlan.Cut, p.Cut) { // otherwise replaying p does the check
		// The value (in RESP2) is not needed. Replaying it runs checkStandby, which produces the
		// error.
		_, err = statePlan.Value(ctx, stateKey, 2)
	}
	if _, gap := errors.AsType[*changelog.GapError](err); gap || errors.Is(err, errNoLeader) {
		return nil
	}
	return err
}
