package wal

import (
	"fmt"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
	"github.com/prakashpandey/vegadb/internal/base/mutant"
)

// This file makes written records durable. A sync calls fsync on each segment (log file) that has
// been written to since the last sync, advances the durable position, notifies the callers that
// wait for it, and closes the segments that are full.

// sync makes the written records durable and reports the new durable position. If all is false, the
// newest segment is left unsynced, so that only full segments are synced. l.syncMu must be held,
// except during Open.
//
// started is the time at which the preceding write began. With direct I/O the write also waits for
// the disk, so its duration is counted as part of the sync.
func (l *Log) sync(all bool, started time.Time) error {
	l.mu.Lock()
	n := len(l.dirty)
	if !all {
		n--
	}
	if n <= 0 {
		l.mu.Unlock()
		return nil
	}
	l.syncing = append(l.syncing[:0], l.dirty[:n]...)
	l.dirty = append(l.dirty[:0], l.dirty[n:]...)
	newest := l.syncing[n-1]
	pos := newest.lastPos
	seq := newest.lastSeq
	beginsSegment := newest.firstSeq > l.syncedSeq
	l.mu.Unlock()

	var took time.Duration
	for _, s := range l.syncing {
		err := l.syncSegment(s)
		before := took
		took = time.Since(started)
		l.count.syncTime.observe(took - before)
		l.count.fsyncs.Add(1)
		if err != nil {
			return err
		}
	}
	// Update the moving average, giving the new sample a weight of 1/8.
	if avg := l.syncTime.Load(); avg == 0 {
		l.syncTime.Store(max(int64(took), 1)) // a coarse clock may not have advanced
	} else {
		l.syncTime.Add((int64(took) - avg) / 8)
	}
	l.publish(pos, seq, took)
	// In either case, a segment that was still open is now full and durable.
	if beginsSegment || !all {
		l.closeFullSegments()
	}
	return nil
}

// syncSegment makes one segment durable. A failed fsync must not be retried. The operating system
// may already have discarded the dirty pages, so a second fsync could succeed even though the data
// never reached the disk.
func (l *Log) syncSegment(s *segment) error {
	l.syncWatch.start()
	defer l.syncWatch.stop()
	if l.o.Policy == EverySec {
		// Start the stall timer now, and stop it when the sync returns.
		defer l.guardStall()()
	}
	l.mu.Lock()
	f := s.f
	l.mu.Unlock()
	if mutant.On(mutant.SkippedFsync) {
		return nil // injected bug: report success without syncing
	}
	if err := f.Sync(); err != nil {
		return fmt.Errorf("fsync log: %w: the contents of the disk are now unknown", err)
	}
	return nil
}

// guardStall starts a timer that causes appends to be rejected if the sync that is about to begin
// takes longer than stallLimit. The caller must call end when the sync has finished.
func (l *Log) guardStall() (end func()) {
	l.mu.Lock()
	l.syncNumber++
	number := l.syncNumber
	l.mu.Unlock()
	timer := time.AfterFunc(stallLimit, func() {
		l.mu.Lock()
		l.stalled = l.syncNumber == number
		stalled := l.stalled
		l.mu.Unlock()
		if stalled {
			l.o.Logger.Warn("syncing the log is taking too long: writes are rejected until the sync completes",
				"limit", stallLimit)
		}
	})
	return func() {
		timer.Stop()
		l.mu.Lock()
		// If the timer has already fired, this turns its callback into a no-op.
		l.syncNumber++
		l.stalled = false
		l.mu.Unlock()
	}
}

// publish records that everything up to position pos and batch seq is durable, and then calls
// OnDurable and the waiters. took is the duration of the sync, from which group commit estimates
// how long to wait for more appends.
func (l *Log) publish(pos, seq uint64, took time.Duration) {
	l.mu.Lock()
	before := l.durable.Load()
	invariants.Check(pos >= before && seq >= l.syncedSeq, "durable position or batch moved backward "+
		"(position %d to %d)", before, pos)
	l.syncedSeq = seq
	l.durable.Store(pos)
	arrived := l.pos - pos
	l.mu.Unlock()
	l.groupCommit.synced(int(pos-before), int(arrived), took)
	if pos > before {
		l.o.OnDurable(pos)
	}
	l.notify(pos)
}

// notify removes and calls the waiters for all positions up to pos.
func (l *Log) notify(pos uint64) {
	l.mu.Lock()
	var reached []waiter
	l.waiters = slices.DeleteFunc(l.waiters, func(w waiter) bool {
		if w.pos <= pos {
			reached = append(reached, w)
		}
		return w.pos <= pos
	})
	l.mu.Unlock()
	for _, w := range reached {
		w.fn()
	}
}

// closeFullSegments closes the files of segments that will not be written or synced again, namely
// the synced segments that precede the one containing the newest written batch.
func (l *Log) closeFullSegments() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := 0; i < l.tailIndex; i++ {
		s := l.segments[i]
		if s.f == nil || s.lastSeq == l.writtenSeq || s.lastSeq > l.syncedSeq {
			continue
		}
		if next := l.segments[i+1]; next.firstSeq == 0 {
			continue // a batch for this segment may still be in the queue
		}
		s.close()
	}
}
