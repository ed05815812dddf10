package partition

import (
	"fmt"

	"github.com/prakashpandey/vegadb/internal/base/panics"
	"github.com/prakashpandey/vegadb/internal/cluster/statemachine"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/node/recorder"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// RunKeys is the maximum number of keys in a Run, and therefore of entries.
const RunKeys = 64

// A Run is a sequence of small writes from one connection to one standalone partition. Each write
// is a log entry with its own index, so recovery and the change log cannot tell a run from separate
// writes. The writes share only their admission, timestamp, locks and log append. Different runs
// are applied in parallel; see order.go.
//
// The entries must not have sessions or checks. A Run can be reused.
type Run struct {
	Partition *Partition
	Entries   []RunEntry
	Keys      [][]byte // of all entries, in order
	Hashes    []uint64 // of Keys, in the partition's table
	Sink      Waiter   // receives the results of all entries, in order
	// Serial must be set unless the entries add no more data than the memory limit's slack, and have
	// small effects. Each entry is then admitted and recorded on its own, with the partition locked.
	Serial bool

	applier   *command.Applier
	conflicts []conflict
	records   [RunKeys]wal.Record
	pointers  [RunKeys]*wal.Record // to records
}

// A RunEntry is one write of a Run.
type RunEntry struct {
	Bytes   []byte
	KeysEnd int // the end of its keys in Run.Keys
	// Source is the request for the entry's first op.
	Source command.Source
}

// SubmitRun is like calling SubmitPart for each entry of r, and returns the number of entries that it
// has executed. It does not report why it has stopped. The caller finds that out by passing the next
// write to SubmitPart.
func (w *Writer) SubmitRun(now int64, r *Run) (executed int, pos uint64) {
	p := r.Partition
	p.mu.lockForRun()
	now = p.writeTime(now)
	switch {
	case !w.admitsRun(p, now):
		p.mu.Unlock()
		return 0, 0
	case r.Serial, p.group.ConcernsWatches(r.Keys, now): // a watch records changes in log order
		p.mu.Unlock()
		return w.submitEach(now, r)
	}
	now = max(now, p.group.Timestamp())
	first := p.group.Last() + 1
	pos, err := w.orderRun(r, now)
	if err != nil {
		p.mu.Unlock()
		return 0, 0
	}
	number := p.mu.takeOff(r.Hashes)
	p.mu.Unlock()

	r.conflicts = p.mu.appendConflicts(r.conflicts[:0], number)
	p.land(number, r.apply(first, now))
	return len(r.Entries), pos
}

// admitsRun reports whether p would accept any small write at now without a delay, and without
// another entry ahead of it. p.mu must be held.
func (w *Writer) admitsRun(p *Partition, now int64) bool {
	isUndisturbed := p.holds.earliest[HoldsWrites].Load() == 0 && p.streak.Load() == nil
	return isUndisturbed && standaloneWriter{w.set}.admitsInPlace(p) && !w.set.Memory.CancelsViews() &&
		!p.needsTimeline() && p.group.AcceptsRun(now)
}

// submitEach executes a run's entries one by one, with the partition locked.
func (w *Writer) submitEach(now int64, r *Run) (executed int, pos uint64) {
	part := Part{Partition: r.Partition, Sink: r.Sink}
	for i := range r.Entries {
		if i > 0 && w.set.Limiter.Headroom() < 0 { // the caller must check the memory limit again
			return i, pos
		}
		part.Entry = r.Entries[i].Bytes
		at, err := standaloneWriter{w.set}.SubmitPart(now, &part)
		if err != nil {
			return i, pos
		}
		pos = at
	}
	return len(r.Entries), pos
}

// orderRun gives the entries of r their timestamp and indexes, and appends them to the log. If it
// fails, nothing has changed. The partition must be locked.
func (w *Writer) orderRun(r *Run, now int64) (pos uint64, err error) {
	p := r.Partition
	first := p.group.Last() + 1
	last := p.group.Last() + uint64(len(r.Entries))
	mayTakeLong := false
	for i := range r.Entries {
		command.SetTimestamp(r.Entries[i].Bytes, now)
		mayTakeLong = mayTakeLong || command.HasLimits(r.Entries[i].Bytes)
	}
	if log := w.set.Log; log.wal != nil {
		for i := range r.Entries {
			p.group.FillRecord(&r.records[i], first+uint64(i), r.Entries[i].Bytes)
			r.pointers[i] = &r.records[i]
		}
		if pos, err = log.wal.Append(r.pointers[:len(r.Entries)]...); err != nil {
			return 0, err
		}
		p.positions.record(first, last, pos, log)
	}
	p.group.BeginRun(len(r.Entries), r.Entries[0].Bytes)
	if mayTakeLong {
		p.raft.beginLongRun(last, now)
	}
	return pos, nil
}

// apply applies the entries of a run that is in flight. first is the index of the first one.
func (r *Run) apply(first uint64, now int64) runOutcome {
	p := r.Partition
	table := p.Table
	if r.applier == nil || r.applier.Commands() != p.set.Commands {
		r.applier = command.NewApplier(p.set.Commands)
	}
	a := r.applier
	outcome := runOutcome{last: first + uint64(len(r.Entries)) - 1, time: now}
	if p.set.Recorder != nil {
		outcome.records = recorder.NewRun(first, outcome.last, now)
	}
	current := 0
	defer panics.Catch(func(cause error) {
		p.mu.retiring.Lock() // forever, so that no other run can land and be acknowledged
		p.reportPanic(first+uint64(current), r.Entries[current].Bytes, cause)
	})

	a.BeginSeries(outcome.records.Effects())
	conflicts := r.conflicts
	var locked uint64 // stripes stay locked while consecutive entries need them
	keysStart := 0
	for current = range r.Entries {
		e := &r.Entries[current]
		var stripes uint64
		for _, hash := range r.Hashes[keysStart:e.KeysEnd] {
			stripes |= 1 << table.StripeIndex(hash)
		}
		keysStart = e.KeysEnd
		if mustWait := len(conflicts) > 0 && conflicts[0].key < e.KeysEnd; mustWait || stripes != locked {
			a.StoreOpen()
			table.UnlockMask(locked)
			for ; len(conflicts) > 0 && conflicts[0].key < e.KeysEnd; conflicts = conflicts[1:] {
				conflicts[0].earlier.await()
			}
			statemachine.Preempt()
			table.LockMask(stripes)
			locked = stripes
		}
		index := first + uint64(current)
		if err := a.ApplyEncoded(table, index, e.Bytes, &e.Source, r.Sink); err != nil {
			panic(fmt.Errorf("cannot apply an entry that this node has encoded: %w", err))
		}
		outcome.records.Record(index)
	}
	outcome.changed = a.EndSeries()
	table.UnlockMask(locked)
	statemachine.Preempt()
	return outcome
}
