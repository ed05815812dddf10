package undo

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/changelog"
)

// records is a Source with one record at each index, whose time is given. nil is a gap. A batch without members
// stands for a part that had no ops and is no longer kept.
type records struct {
	Source
	all [][]*changelog.Record
}

func (s records) Read(_ context.Context, partition int, after uint64) (changelog.Page, error) {
	page := changelog.Page{After: after, Last: after}
	if all := s.all[partition]; after < uint64(len(all)) {
		if all[after] == nil {
			return page, &changelog.GapError{Partition: partition, After: after}
		}
		page.Last++
		if batch := all[after].Batch; batch.ID != (changelog.BatchID{}) && batch.Members == nil {
			page.Passed = batch.ID
			return page, nil
		}
		page.Records = []changelog.Record{*all[after]}
		page.Records[0].Index = page.Last
	}
	return page, nil
}

func TestPlan_ChoosesBasesBeforeTheCut(t *testing.T) {
	const second = 1000
	write := func(at int64) *changelog.Record { return &changelog.Record{Time: at * second} }
	part := func(at int64, b changelog.Batch) *changelog.Record {
		return &changelog.Record{Time: at * second, Batch: b}
	}
	base := func(partition int, index uint64, at int64, passed changelog.BatchID, children ...int) changelog.BaseSnapshot {
		cursor := changelog.Cursor{Partition: partition, Index: index, Passed: passed}
		return changelog.BaseSnapshot{Cursor: cursor, Time: at * second, Created: at * second, Children: children}
	}
	id := changelog.BatchID{Epoch: 1, Counter: 5}
	none := changelog.BatchID{}
	ofCluster := changelog.Batch{ID: id, Members: []changelog.Member{{Partition: 0}, {Partition: 1}}}
	flush := changelog.Batch{ID: changelog.BatchID{Epoch: 1, Counter: 6}, Members: ofCluster.Members}
	ofNode := changelog.Batch{Members: []changelog.Member{{Partition: 0, Index: 2}, {Partition: 1, Index: 3}}}
	split := &changelog.Record{Time: 21 * second, Split: changelog.Split{Into: 1, At: 8192}}
	for name, c := range map[string]struct {
		roots   int
		records [][]*changelog.Record
		bases   []changelog.BaseSnapshot
		passed  changelog.BatchID
		want    string // the cut at second 20; "": a gap
	}{
		"a base snapshot has a part of a batch that ends much later": {2,
			[][]*changelog.Record{{write(1), part(2, ofCluster), write(15)}, {write(16), write(30), part(60, ofCluster)}},
			[]changelog.BaseSnapshot{base(0, 2, 2, id)}, id, "0:1,1:1"},
		"the same on a single node": {2,
			[][]*changelog.Record{{write(1), part(20, ofNode)}, {write(16), write(21), part(21, ofNode)}},
			[]changelog.BaseSnapshot{base(0, 2, 20, none)}, none, "0:1,1:1"},
		"the same after the clock was set back": {2,
			[][]*changelog.Record{{write(50), part(52, ofNode), write(19)}, {write(50), write(51), part(52, ofNode)}},
			[]changelog.BaseSnapshot{base(0, 3, 19, none)}, none, "0:0,1:0"},
		"a partition without a base snapshot has only read in a later batch": {2,
			[][]*changelog.Record{{write(1), part(30, ofCluster)}, {write(2), write(25), part(30, changelog.Batch{ID: id})}},
			[]changelog.BaseSnapshot{base(0, 1, 1, none)}, id, "0:1,1:1"},
		"a gap long after the target": {2,
			[][]*changelog.Record{{write(1), write(30), nil, write(50)}, {write(2), write(31)}},
			[]changelog.BaseSnapshot{base(0, 1, 1, none)}, none, "0:1,1:1"},
		"a flush, a gap and a split after the target": {2,
			[][]*changelog.Record{{part(1, ofCluster), part(30, flush), nil}, {part(1, ofCluster), part(30, flush)}, {nil}},
			[]changelog.BaseSnapshot{base(0, 1, 1, id), base(1, 1, 1, id)}, flush.ID, "0:1,1:1"},
		"a child's clock is behind its split": {1,
			[][]*changelog.Record{{write(1), split}, {nil, nil, write(19)}},
			[]changelog.BaseSnapshot{base(1, 3, 19, none)}, none, "0:1"},
		"a child has no base snapshot": {1,
			[][]*changelog.Record{{write(1), {Time: second, Split: split.Split}, write(3)}, {nil, nil, write(19), write(22)}},
			[]changelog.BaseSnapshot{base(0, 3, 3, none, 1)}, none, "0:3,1:3"},
		"a base snapshot is after the target": {1,
			[][]*changelog.Record{{write(1), write(30)}}, []changelog.BaseSnapshot{base(0, 2, 30, none)}, none, "0:1"},
		"a gap before the base snapshot": {1,
			[][]*changelog.Record{{nil, write(2), write(3), write(30)}}, []changelog.BaseSnapshot{base(0, 2, 2, none)}, none, "0:3"},
		"a gap after the base snapshot": {1,
			[][]*changelog.Record{{write(1), nil, write(3), write(30)}}, []changelog.BaseSnapshot{base(0, 1, 1, none)}, none, ""},
	} {
		past := &Past{Source: records{all: c.records}, Inventory: changelog.Inventory{Roots: c.roots, Bases: c.bases}}
		for partition, all := range c.records {
			past.Ends = append(past.Ends, changelog.Cursor{Partition: partition, Index: uint64(len(all)), Passed: c.passed})
		}
		plan, err := past.Plan(t.Context(), At(time.UnixMilli(20*second)))
		_, gap := errors.AsType[*changelog.GapError](err)
		if gap != (c.want == "") || (!gap && (err != nil || plan.Cut.Text("") != "/"+c.want)) {
			t.Errorf("%s: %+v, %v; want %q", name, plan, err, c.want)
		}
	}
}

// The base snapshot of partition 1 has the time of the flush. From there, nothing stops the partition before its gap.
func TestPlan_TakesNoBaseFromRightAfterTheEvent(t *testing.T) {
	id := changelog.BatchID{Epoch: 1, Counter: 5}
	for _, batch := range []changelog.Batch{
		{ID: id, Members: []changelog.Member{{Partition: 0}, {Partition: 1}}},
		{Members: []changelog.Member{{Partition: 0, Index: 2}, {Partition: 1, Index: 2}}},
	} {
		write := &changelog.Record{Time: 1}
		flush := &changelog.Record{Time: 2, Batch: batch}
		past := &Past{
			Source: records{all: [][]*changelog.Record{{write, flush}, {write, flush, nil}}},
			Ends:   changelog.Position{{Partition: 0, Index: 2}, {Partition: 1, Index: 3}},
		}
		past.Roots = 2
		past.Bases = []changelog.BaseSnapshot{{Cursor: changelog.Cursor{Partition: 1, Index: 2, Passed: batch.ID}, Time: 2}}
		events, _ := appendEvent(nil, &changelog.Record{Index: 2, Time: 2, Batch: batch})
		plan, err := past.Plan(t.Context(), events[0].Before())
		if err != nil || plan.Cut.Text("") != "/0:1,1:1" {
			t.Errorf("Plan() before %+v = %+v, %v, want the cut /0:1,1:1", batch, plan, err)
		}
	}
}
