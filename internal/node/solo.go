package node

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// soloWriter executes writes to partitions without other replicas. It appends them to the log and
// applies them at once. The replies wait until the log is safe.
type soloWriter struct {
	*disk
	policy    wal.SyncPolicy
	clustered *atomic.Bool // of the node
	fatal     func(doing string, err error)
	// timeline is begun before the first write to each partition; 0: the directory is new. So a start alone
	// writes nothing, and needs no space.
	timeline changelog.Timeline
}

// needsTimeline reports whether the next entry of p must begin a timeline. The partition is locked.
func (w *soloWriter) needsTimeline(p *Partition) bool {
	return w.timeline != 0 && p.group.Lineage().Newest() != w.timeline && !mutant.On(mutant.SameTimeline)
}

// beginTimeline writes the entry that must precede a part, if any. The partition is locked.
func (w *soloWriter) beginTimeline(part *Part, pending *pendingCallbacks) error {
	p := part.Partition
	if !w.needsTimeline(p) {
		return nil
	}
	entry := command.AppendTimeline(command.Begin(nil), uint32(w.timeline))
	_, err := w.writeEntry(&Part{Partition: p, Entry: entry, own: part.own}, p.group.Stamp(), pending)
	return err
}

// write executes one part. If pending will call Done of the part's sink, pos is 0. The partition is locked.
func (w *soloWriter) write(part *Part, now int64, pending *pendingCallbacks) (pos uint64, err error) {
	if err := w.beginTimeline(part, pending); err != nil {
		return 0, err
	}
	return w.writeEntry(part, now, pending)
}

// writeEntry is write on the present timeline.
func (w *soloWriter) writeEntry(part *Part, now int64, pending *pendingCallbacks) (pos uint64, err error) {
	p := part.Partition
	p.prepare(now, part.Entry)
	index := p.rec.Index
	if w.log != nil {
		if part.own {
			pos, err = w.log.AppendReserved(&p.rec)
		} else {
			pos, err = w.log.Append(&p.rec)
		}
		p.rec.Payload = nil // the payload belongs to the caller and may be large
		if err != nil {
			return 0, err
		}
		p.positions.record(index, pos, part.Entry)
	}
	if command.MayTakeLong(part.Entry) { // for Stalled
		p.reading.BeginApply(index, true)
		defer p.reading.EndApply(p.group.LogTime())
	}
	deferred, err := w.accept(p, index, pos, part.Entry, part.Sink, pending)
	if deferred {
		pos = 0
	}
	return pos, err
}

// writeAll executes all parts with one append, and lets readers see them together. The partitions are locked.
func (w *soloWriter) writeAll(parts []Part, now int64, pending *pendingCallbacks) (pos uint64, err error) {
	for _, part := range parts {
		p := part.Partition
		if err := w.beginTimeline(&part, pending); err != nil {
			return 0, err
		}
		if p.group.LogTime().Ahead(now) {
			// setting log time back locks the whole table, so it needs an entry of its own
			if _, err := w.write(&Part{
				Partition: p,
				Entry:     command.AppendClock(command.Begin(nil)),
				own:       part.own,
			}, now, pending); err != nil {
				return 0, err
			}
		}
		p.prepare(now, part.Entry)
	}
	passed, err := lockTables(parts)
	if err != nil {
		return 0, err
	}
	defer unlockTables(parts)
	if !passed {
		return 0, ErrCheckFailed
	}
	pos, err = w.appendAll(parts)
	if err != nil {
		return 0, err
	}
	if slices.ContainsFunc(parts, func(part Part) bool { return command.MayTakeLong(part.Entry) }) {
		for _, part := range parts { // one long entry stalls all, because all stay locked
			part.Partition.reading.BeginApply(part.Partition.rec.Index, true)
		}
		defer endApplying(parts)
	}
	deferred := false
	for _, part := range parts {
		p := part.Partition
		if deferred, err = w.accept(p, p.rec.Index, pos, part.Entry, part.Sink, pending); err != nil {
			return 0, err
		}
	}
	if deferred {
		pos = 0
	}
	return pos, nil
}

// appendAll appends the prepared records of all parts at once. The partitions are locked.
func (w *soloWriter) appendAll(parts []Part) (pos uint64, err error) {
	var few [64]*wal.Record // enough for most nodes, without an allocation
	records := few[:0]
	for i := range parts {
		records = append(records, &parts[i].Partition.rec)
		if i < len(parts)-1 {
			records[i].Type = raftgroup.SoloRecordJoined
		}
	}
	switch {
	case w.log == nil:
	case parts[0].own:
		pos, err = w.log.AppendReserved(records...)
	default:
		pos, err = w.log.Append(records...)
	}
	for i, record := range records {
		record.Payload = nil            // the payload belongs to the caller and may be large
		if w.log != nil && err == nil { // all, before a reader can see any part
			parts[i].Partition.positions.record(record.Index, pos, parts[i].Entry)
		}
	}
	if err == nil {
		join(parts)
	}
	return pos, err
}

func endApplying(parts []Part) {
	for _, part := range parts {
		part.Partition.reading.EndApply(part.Partition.group.LogTime())
	}
}

// lockTables locks the stripes that the entries of all parts need, and reports whether all their
// checks pass.
func lockTables(parts []Part) (passed bool, err error) {
	passed = true
	for i, part := range parts {
		ok, err := part.Partition.group.Lock(part.Partition.Table, part.Entry)
		if err != nil {
			unlockTables(parts[:i])
			return false, err
		}
		passed = passed && ok
	}
	return passed, nil
}

func unlockTables(parts []Part) {
	for _, part := range parts {
		part.Partition.group.Unlock(part.Partition.Table)
	}
}

// prepare sets the time stamp of the entry, and p.rec to its record. p.mu is held.
func (p *Partition) prepare(now int64, entry []byte) {
	p.group.Prepare(&p.rec, p.standby.Timestamp(p.group.LogTime(), now), entry)
	p.clients.SetBudget(entry)
	if invariants.Enabled {
		// Check the entry now, because every later start must be able to apply it.
		err := p.commands.Validate(entry)
		invariants.Check(err == nil, "an entry that cannot be applied is never proposed: %v", err)
	}
}

// accept applies an entry that the log has accepted. deferred reports whether pending will call
// Done of the sink. p.mu is held.
func (w *soloWriter) accept(
	p *Partition, index, pos uint64, entry []byte, sink Waiter, pending *pendingCallbacks,
) (deferred bool, err error) {
	p.group.Accept(entry)
	if err := w.apply(p, index, entry, sink); err != nil {
		return false, err
	}
	if !w.clustered.Load() || sink == nil || !sink.Later() {
		return false, nil
	}
	*pending = append(*pending, pendingCallback{waiter: sink, pos: pos})
	return true, nil
}

// apply applies an accepted entry to the table. p.mu is held. If it returns an error, which was reported as
// fatal, the write must not be acknowledged.
func (w *soloWriter) apply(p *Partition, index uint64, entry []byte, sink Waiter) error {
	var results command.Sink
	if sink != nil {
		results = sink // a nil Waiter must become a nil Sink
	}
	if err := p.applyAndRecord(index, p.group.Term(), entry, results); err != nil {
		// This node has encoded the entry itself. So its memory is probably damaged, and continuing could
		// cause more damage.
		err = fmt.Errorf("partition %d: %w", p.Number, err)
		w.fatal("apply an entry", err)
		return err
	}
	if command.HasSessions(entry) { // the sweeper counts the effects of other entries: watches and purged sessions
		p.clients.Update(p.group.Kept())
	}
	return nil
}

// flush implements Node.FlushLog.
func (w *soloWriter) flush(pos uint64) error {
	switch {
	case w.safe(pos):
		return nil
	case w.policy == wal.Always:
		w.log.Kick()
		return nil
	}
	if err := w.log.Flush(pos); err != nil {
		w.fatal("write the log", err)
		return err
	}
	return nil
}

// safe is Node.Safe.
func (w *soloWriter) safe(pos uint64) bool {
	if pos == 0 { // nothing in the log; it may not exist
		return true
	}
	if w.policy == wal.Always {
		return w.log.DurablePos() >= pos
	}
	return w.log.WrittenPos() >= pos
}

// pendingCallbacks collects the outcomes of writes to partitions without peers in a cluster, while
// partitions are locked. The waiters are called after the locks are released, because they may need
// a lock.
type pendingCallbacks []pendingCallback

type pendingCallback struct {
	waiter Waiter
	pos    uint64 // Done is called when the log is safe up to here
	err    error  // nil: success
}

func (ts *pendingCallbacks) run(w *soloWriter) {
	for _, t := range *ts {
		if t.err == nil {
			t.err = w.flush(t.pos)
		}
		switch {
		case t.err != nil:
			t.waiter.Failed(t.err)
		case w.safe(t.pos):
			t.waiter.Done()
		default:
			w.log.NotifyDurable(t.pos, t.waiter.Done)
		}
	}
}
