package recorder

import (
	"sync"

	"github.com/prakashpandey/vegadb/internal/base/buffers"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
)

// A Run collects the records of consecutive entries that are applied without the partition's lock,
// until it is their turn to join the change log. A nil Run records nothing.
type Run struct {
	first, last uint64
	time        int64
	effects     command.Effects // of the current entry
	records     []byte
}

var runPool = sync.Pool{New: func() any { return new(Run) }}

// NewRun returns a Run for the entries from first to last, which all have the given log time. The
// caller must pass it to Track.AddRun.
func NewRun(first, last uint64, time int64) *Run {
	r := runPool.Get().(*Run)
	r.first = first
	r.last = last
	r.time = time
	r.effects.Reset(time)
	return r
}

// Effects returns the place in which each entry must record its effects.
func (r *Run) Effects() *command.Effects {
	if r == nil {
		return nil
	}
	return &r.effects
}

// Record turns the effects into the record for the entry with the given index.
func (r *Run) Record(index uint64) {
	if r != nil && len(r.effects.Ops) > 0 {
		record := changelog.Record{Index: index, Time: r.time, Ops: r.effects.Ops}
		r.records = record.Append(r.records)
		r.effects.Reset(r.time)
	}
}

// AddRun adds the records of r to the change log, and releases r. Runs must be added in log order,
// each before g is told which of its entries have changed data. t may be nil.
func (t *Track) AddRun(g *statemachine.Group, r *Run) {
	if t == nil || r == nil {
		return
	}
	t.mu.Lock()
	if r.first > max(t.newest.last, t.sealedUpTo) {
		t.before = summaryOf(g)
		t.begin(r.first)
		if t.makeSpace(r.last, r.time, len(r.records)) {
			t.newest.records = append(t.newest.records, r.records...)
			t.endBlockIfFull()
		}
	}
	t.mu.Unlock()
	r.records = buffers.Reset(r.records, largeBytes)
	r.effects.Ops = buffers.Reset(r.effects.Ops, largeBytes)
	runPool.Put(r)
}
