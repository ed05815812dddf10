package partition

import (
	"fmt"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/base/panics"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/cluster/raftgroup"
	"github.com/prakashpandey/vegadb/internal/command"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/storage/wal"
)

// This file implements writes to partitions that do not use Raft. Once a write has passed the
// checks in admit.go, it is appended to the log and applied immediately. Only its reply waits until
// the log is safe, that is, as durable as the fsync policy promises. See Log.

// standaloneWriter is the sequencer for a node that has no peer address. It orders writes with
// Partition.mu.
type standaloneWriter struct{ *Set }

// SubmitPart implements sequencer.
func (w standaloneWriter) SubmitPart(now int64, part *Part) (pos uint64, err error) {
	p := part.Partition
	p.mu.Lock()
	defer p.mu.Unlock()
	if part.Guard != nil {
		w.evaluateGuard(part)
	}
	err = w.admit(part)
	if err == nil && p.needsTimeline() {
		err = w.beginTimeline(part)
	}
	if err == nil {
		pos, err = w.append(part, p.writeTime(now))
	}
	if err == nil {
		if command.MayTakeLong(part.Entry) { // let Stalled detect the entry
			p.raft.BeginApply(p.rec.Index, true)
			defer p.raft.EndApply(p.group.LogTime())
		}
		err = p.applyPrepared(part)
	}
	p.recordOutcome(part.Entry, err)
	return pos, err
}

// SubmitAll implements sequencer. It holds the locks of all partitions involved for the whole
// write.
func (w standaloneWriter) SubmitAll(now int64, parts []Part) (pos uint64, err error) {
	for i := range parts {
		invariants.Check(i == 0 || parts[i-1].Partition.Number < parts[i].Partition.Number,
			"parts must be sorted by partition number")
		parts[i].Partition.mu.Lock()
		if parts[i].Guard != nil {
			w.evaluateGuard(&parts[i])
		}
		now = parts[i].Partition.writeTime(now)
	}
	defer func() {
		for i := range parts {
			parts[i].Partition.recordOutcome(parts[i].Entry, err)
			parts[i].Partition.mu.Unlock()
		}
	}()
	if err := w.admitAll(parts); err != nil || len(parts) == 0 {
		return 0, err
	}
	return w.writeAll(parts, now)
}

// evaluateGuard makes the checks of part fail if its guard does not hold. The partition must be
// locked, so that no other write can come between the guard and the entry.
func (w standaloneWriter) evaluateGuard(part *Part) {
	if !part.Guard.Holds() {
		w.Commands.FailChecks(part.Entry)
	}
}

// needsTimeline reports whether p's next standalone entry must start a new timeline. Timelines
// distinguish the entries written after a restart from lost ones that had the same indexes. The
// timeline is started by the first write after a restart, rather than by the restart itself, so
// that startup does not write anything or require disk space. p.mu must be held.
func (p *Partition) needsTimeline() bool {
	return p.set.Restarted && p.group.Timelines().Newest() != p.set.Timeline
}

// beginTimeline writes the entry that starts a new timeline, ahead of part. The partition must be
// locked.
func (w standaloneWriter) beginTimeline(part *Part) error {
	p := part.Partition
	entry := command.AppendTimeline(command.Begin(nil), uint32(w.Timeline))
	return w.writeBefore(part, entry, p.group.Timestamp())
}

// writeBefore logs and applies a short entry that has to precede part. The partition must be locked.
func (w standaloneWriter) writeBefore(part *Part, entry []byte, now int64) error {
	before := &Part{Partition: part.Partition, Entry: entry, Internal: part.Internal}
	if _, err := w.append(before, now); err != nil {
		return err
	}
	return part.Partition.applyPrepared(before)
}

// append prepares one part and appends it to the log. The partition must be locked.
func (w standaloneWriter) append(part *Part, now int64) (pos uint64, err error) {
	p := part.Partition
	p.prepare(now, part.Entry)
	if w.Log.wal != nil {
		pos, err = w.Log.append(part, &p.rec)
		p.rec.Payload = nil // do not retain the caller's buffer, which may be large
		if err != nil {
			return 0, err
		}
		p.positions.record(p.rec.Index, p.rec.Index, pos, w.Log)
	}
	return pos, nil
}

// writeAll executes all parts atomically. They are appended as one log batch, and become visible to
// readers together. The partitions must be locked.
func (w standaloneWriter) writeAll(parts []Part, now int64) (pos uint64, err error) {
	for _, part := range parts {
		p := part.Partition
		if p.needsTimeline() {
			if err := w.beginTimeline(&part); err != nil {
				return 0, err
			}
		}
		if p.group.LogTime().Ahead(now) {
			// Moving the log time backward locks the whole table, so it has to be done in a
			// separate entry.
			if err := w.writeBefore(&part, command.AppendClock(command.Begin(nil)), now); err != nil {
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
	// Check the limits before logging anything. Recovery applies each part independently, so it
	// could not reject the write as a whole.
	exceeded := checkLimits(parts, &command.Total{})
	if exceeded == command.ErrReplyLimit || exceeded == command.ErrWorkLimit {
		exceeded = checkLimits(parts, &command.Total{Exact: true})
	}
	if exceeded != nil {
		return 0, exceeded
	}
	pos, err = w.appendAll(parts)
	if err != nil {
		return 0, err
	}
	if slices.ContainsFunc(parts, func(part Part) bool { return command.MayTakeLong(part.Entry) }) {
		// One long-running entry stalls all of the partitions, because they all stay locked.
		for _, part := range parts {
			part.Partition.raft.BeginApply(part.Partition.rec.Index, true)
		}
		defer endApplying(parts)
	}
	for i := 0; i < len(parts) && err == nil; i++ {
		err = parts[i].Partition.applyPrepared(&parts[i])
	}
	return pos, err
}

// appendAll appends the prepared records of all parts as one log batch. The partitions must be
// locked.
func (w standaloneWriter) appendAll(parts []Part) (pos uint64, err error) {
	var buf [64]*wal.Record // avoids an allocation on most nodes
	records := buf[:0]
	for i := range parts {
		records = append(records, &parts[i].Partition.rec)
		if i < len(parts)-1 {
			// Mark every record but the last, so that recovery can tell which records form one
			// write.
			records[i].Type = raftgroup.StandaloneRecordJoined
		}
	}
	log := w.Log
	if log.wal != nil {
		pos, err = log.append(&parts[0], records...)
	}
	for i, record := range records {
		record.Payload = nil // do not retain the caller's buffer
		// Record all positions before a reader can see any of the parts.
		if log.wal != nil && err == nil {
			parts[i].Partition.positions.record(record.Index, record.Index, pos, log)
		}
	}
	if err == nil {
		join(parts)
	}
	return pos, err
}

func endApplying(parts []Part) {
	for _, part := range parts {
		part.Partition.raft.EndApply(part.Partition.group.LogTime())
	}
}

// lockTables locks the stripes that the parts' entries access, and reports whether all of the
// entries' checks pass.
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

// prepare sets the entry's timestamp and builds its log record in p.rec. p.mu must be held.
func (p *Partition) prepare(now int64, entry []byte) {
	p.group.Prepare(&p.rec, p.nextTimestamp(now), entry)
	p.Clients.SetBudget(entry)
	if invariants.Enabled {
		// Validate the entry before it is logged, because every future startup must be able to
		// replay it.
		err := p.set.Commands.Validate(entry)
		invariants.Check(err == nil, "proposed an entry that cannot be applied: %v", err)
	}
}

// applyPrepared applies the part whose entry was last passed to prepare, once the log has accepted
// it. p.mu must be held. An error has already been reported as fatal, and the write must not be
// acknowledged.
func (p *Partition) applyPrepared(part *Part) error {
	returned := false
	defer func() {
		if !returned {
			panics.Report(recover(), func(cause error) { p.reportPanic(p.rec.Index, part.Entry, cause) })
		}
	}()
	entry := part.Entry
	p.group.Accept(entry)
	err := p.applyAndRecord(p.rec.Index, p.group.Term(), entry, part.Sink)
	returned = true
	if err != nil {
		// This node encoded the entry itself, so a failure suggests that its memory is corrupt.
		// Continuing could spread the corruption.
		err = fmt.Errorf("partition %d: %w", p.Number, err)
		p.set.Fatal("apply an entry", err)
		return err
	}
	// Other entries can change the client memory too, through watches and purged sessions, but the
	// sweeper accounts for those.
	if command.HasSessions(entry) {
		p.Clients.Update(p.group.Kept())
	}
	return nil
}

// join tells the change log of each partition that its next entry is part of a standalone write
// that spans several partitions. The partitions must be locked and their records prepared.
func join(parts []Part) {
	if len(parts) < 2 {
		return
	}
	first := parts[0].Partition
	first.members = first.members[:0]
	for i := range parts {
		p := parts[i].Partition
		first.members = append(first.members, changelog.Member{Partition: p.Number, Index: p.rec.Index})
	}
	for i := range parts {
		parts[i].Partition.joined = first.members
	}
}

// checkLimits returns the error of the first limit that the parts would exceed, or nil. Their tables
// must be locked.
func checkLimits(parts []Part, total *command.Total) *resp.Error {
	for _, part := range parts {
		if exceeded := part.Partition.group.CheckLimits(part.Partition.Table, part.Entry, total); exceeded != nil {
			return exceeded
		}
	}
	return nil
}
