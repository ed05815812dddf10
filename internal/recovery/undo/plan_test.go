package undo

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
)

// This file tests how Plan chooses, for each partition, a base snapshot to start from and the log
// index at which the replay stops (the cut). Each case spells out the partitions' logs record by
// record. For example, writeAt(3) is an ordinary write at second 3, and the cut "/0:1,1:3" stops
// partition 0 after its first record and partition 1 after its third.

// fakeSource is a Source that serves a fixed log for each partition, one record per page. A nil
// record represents a gap. A record whose batch has an ID but no members represents a part of a
// cross-partition batch that had no ops and has since been discarded.
type fakeSource struct {
	Source
	logs [][]*changelog.Record
}

func (s fakeSource) Read(_ context.Context, partition int, after uint64) (changelog.Page, error) {
	page := changelog.Page{After: after, Last: after}
	log := s.logs[partition]
	if after >= uint64(len(log)) {
		return page, nil
	}
	if log[after] == gap {
		return page, &changelog.GapError{Partition: partition, After: after}
	}
	page.Last++
	record := *log[after]
	record.Index = page.Last
	if dropped := record.Batch.ID != (changelog.BatchID{}) && record.Batch.Members == nil; dropped {
		page.Passed = record.Batch.ID
	} else {
		page.Records = []changelog.Record{record}
	}
	return page, nil
}

// gap represents a record that is missing from a log.
var gap *changelog.Record

func writeAt(second int64) *changelog.Record { return &changelog.Record{Time: second * 1000} }

// partAt returns a record that holds one partition's part of a cross-partition batch.
func partAt(second int64, batch changelog.Batch) *changelog.Record {
	return &changelog.Record{Time: second * 1000, Batch: batch}
}

// splitAt returns the record of a split that creates partition 1.
func splitAt(second int64) *changelog.Record {
	return &changelog.Record{Time: second * 1000, Split: changelog.Split{Into: 1, At: 8192}}
}

// baseAt describes a base snapshot.
type baseAt struct {
	partition int
	index     uint64
	second    int64
	passed    changelog.BatchID // the last batch that the snapshot includes
	children  []int
}

// planCase describes a cluster's history and the expected cut, which is the index in each
// partition's log at which the restore stops.
type planCase struct {
	roots     int                   // the number of partitions before any split
	logs      [][]*changelog.Record // by partition; the first record has index 1
	bases     []baseAt
	lastBatch changelog.BatchID
	wantCut   string // in the form "/partition:index,..."
	wantGap   bool
}

func (c planCase) past() *Past {
	past := &Past{Source: fakeSource{logs: c.logs}}
	past.Roots = c.roots
	for _, base := range c.bases {
		past.Bases = append(past.Bases, changelog.BaseSnapshot{
			Cursor:   changelog.Cursor{Partition: base.partition, Index: base.index, Passed: base.passed},
			Time:     base.second * 1000,
			Created:  base.second * 1000,
			Children: base.children,
		})
	}
	for partition, log := range c.logs {
		end := changelog.Cursor{Partition: partition, Index: uint64(len(log)), Passed: c.lastBatch}
		past.Ends = append(past.Ends, end)
	}
	return past
}

// check plans a restore to target and verifies the expected cut or gap.
func (c planCase) check(t *testing.T, past *Past, target Target) {
	t.Helper()
	plan, err := past.Plan(t.Context(), target)
	if c.wantGap {
		if _, isGap := errors.AsType[*changelog.GapError](err); !isGap {
			t.Errorf("Plan() = %+v, %v, want a GapError", plan, err)
		}
		return
	}
	if err != nil {
		t.Fatalf("Plan() failed: %v", err)
	}
	if got := plan.Cut.Text(""); got != c.wantCut {
		t.Errorf("Plan().Cut = %s, want %s", got, c.wantCut)
	}
}

// Each case restores to second 20. A replay only moves forward, so the plan must not start from a
// base snapshot that includes anything beyond the cut, even if the snapshot's timestamp is before
// the target. A gap must cause an error only if the replay has to cross it.
func TestPlan_ChoosesBasesBeforeTheCut(t *testing.T) {
	target := At(time.Unix(20, 0))
	// A cluster identifies a cross-partition batch by its ID, whereas a single node identifies it
	// by the log indexes of its parts.
	id := changelog.BatchID{Epoch: 1, Counter: 5}
	clusterBatch := changelog.Batch{ID: id, Members: []changelog.Member{{Partition: 0}, {Partition: 1}}}
	nodeBatch := changelog.Batch{Members: []changelog.Member{{Partition: 0, Index: 2}, {Partition: 1, Index: 3}}}
	readOnlyPart := changelog.Batch{ID: id}
	flush := changelog.Batch{ID: changelog.BatchID{Epoch: 1, Counter: 6}, Members: clusterBatch.Members}

	for name, c := range map[string]planCase{
		"base snapshot includes part of a batch that finishes much later": {
			roots: 2,
			logs: [][]*changelog.Record{
				{writeAt(1), partAt(2, clusterBatch), writeAt(15)},
				// Partition 1 reaches the batch only after the target. Partition 0 must therefore
				// stop before the batch too, which excludes its write at second 15 and rules out
				// its snapshot.
				{writeAt(16), writeAt(30), partAt(60, clusterBatch)},
			},
			bases:     []baseAt{{partition: 0, index: 2, second: 2, passed: id}},
			lastBatch: id,
			wantCut:   "/0:1,1:1",
		},
		"base snapshot includes part of a later batch on a single node": {
			roots: 2,
			logs: [][]*changelog.Record{
				{writeAt(1), partAt(20, nodeBatch)},
				{writeAt(16), writeAt(21), partAt(21, nodeBatch)},
			},
			bases:   []baseAt{{partition: 0, index: 2, second: 20}},
			wantCut: "/0:1,1:1",
		},
		"base snapshot includes part of a later batch after a backward clock jump": {
			roots: 2,
			logs: [][]*changelog.Record{
				// The snapshot at second 19 appears to precede the target, but it includes earlier
				// records that are after the target. Index 0 in the cut means that no record is
				// replayed.
				{writeAt(50), partAt(52, nodeBatch), writeAt(19)},
				{writeAt(50), writeAt(51), partAt(52, nodeBatch)},
			},
			bases:   []baseAt{{partition: 0, index: 3, second: 19}},
			wantCut: "/0:0,1:0",
		},
		"partition without a base snapshot only reads in a later batch": {
			roots: 2,
			logs: [][]*changelog.Record{
				{writeAt(1), partAt(30, clusterBatch)},
				{writeAt(2), writeAt(25), partAt(30, readOnlyPart)},
			},
			bases:     []baseAt{{partition: 0, index: 1, second: 1}},
			lastBatch: id,
			wantCut:   "/0:1,1:1",
		},
		"a gap long after the target": {
			roots: 2,
			logs: [][]*changelog.Record{
				{writeAt(1), writeAt(30), gap, writeAt(50)},
				{writeAt(2), writeAt(31)},
			},
			bases:   []baseAt{{partition: 0, index: 1, second: 1}},
			wantCut: "/0:1,1:1",
		},
		"a flush, a gap and a split after the target": {
			roots: 2,
			logs: [][]*changelog.Record{
				{partAt(1, clusterBatch), partAt(30, flush), gap},
				{partAt(1, clusterBatch), partAt(30, flush)},
				{gap},
			},
			bases: []baseAt{
				{partition: 0, index: 1, second: 1, passed: id},
				{partition: 1, index: 1, second: 1, passed: id},
			},
			lastBatch: flush.ID,
			wantCut:   "/0:1,1:1",
		},
		"child's clock is behind the time of its split": {
			roots: 1,
			logs: [][]*changelog.Record{
				// The split is after the target, so partition 1 is not in the cut, although its
				// snapshot is dated before the target. A child's log continues its parent's
				// indexes, so its first two entries are gaps.
				{writeAt(1), splitAt(21)},
				{gap, gap, writeAt(19)},
			},
			bases:   []baseAt{{partition: 1, index: 3, second: 19}},
			wantCut: "/0:1",
		},
		"a child has no base snapshot": {
			roots: 1,
			logs: [][]*changelog.Record{
				// The parent's only snapshot was taken after the split, so the child's keys must be
				// rebuilt from the parent's log.
				{writeAt(1), splitAt(1), writeAt(3)},
				{gap, gap, writeAt(19), writeAt(22)},
			},
			bases:   []baseAt{{partition: 0, index: 3, second: 3, children: []int{1}}},
			wantCut: "/0:3,1:3",
		},
		"a base snapshot is after the target": {
			roots: 1,
			logs: [][]*changelog.Record{
				{writeAt(1), writeAt(30)},
			},
			bases:   []baseAt{{partition: 0, index: 2, second: 30}},
			wantCut: "/0:1",
		},
		"a gap before the base snapshot": {
			roots: 1,
			logs: [][]*changelog.Record{
				{gap, writeAt(2), writeAt(3), writeAt(30)},
			},
			bases:   []baseAt{{partition: 0, index: 2, second: 2}},
			wantCut: "/0:3",
		},
		"a gap after the base snapshot": {
			roots: 1,
			logs: [][]*changelog.Record{
				{writeAt(1), gap, writeAt(3), writeAt(30)},
			},
			bases:   []baseAt{{partition: 0, index: 1, second: 1}},
			wantGap: true,
		},
	} {
		t.Run(name, func(t *testing.T) { c.check(t, c.past(), target) })
	}
}

// Partition 1 has a base snapshot with the same timestamp as the flush, and the snapshot already
// includes the flush. The plan must not use it, because a replay that started there would never see
// the flush and would run into the gap.
func TestPlan_SkipsBaseTakenRightAfterTheEvent(t *testing.T) {
	id := changelog.BatchID{Epoch: 1, Counter: 5}
	for name, batch := range map[string]changelog.Batch{
		"cluster":     {ID: id, Members: []changelog.Member{{Partition: 0}, {Partition: 1}}},
		"single node": {Members: []changelog.Member{{Partition: 0, Index: 2}, {Partition: 1, Index: 2}}},
	} {
		t.Run(name, func(t *testing.T) {
			flush := partAt(2, batch)
			flush.Index = 2
			c := planCase{
				roots: 2,
				logs: [][]*changelog.Record{
					{writeAt(1), flush},
					{writeAt(1), flush, gap},
				},
				bases:   []baseAt{{partition: 1, index: 2, second: 2, passed: batch.ID}},
				wantCut: "/0:1,1:1",
			}
			past := c.past()
			// Clear the creation time, so that only the snapshot's log time can rule it out.
			past.Bases[0].Created = 0
			events, _ := appendEvent(nil, flush)
			c.check(t, past, events[0].Before())
		})
	}
}
