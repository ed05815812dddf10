package wal

import (
	"fmt"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
)

// SetLowWatermark records that a published snapshot contains the records of a group up to index, so the log no
// longer needs them. A low watermark never decreases. Example: after a snapshot of group 7 at index 1000, call
// SetLowWatermark(7, 1000) and then Truncate.
func (l *Log) SetLowWatermark(group uint32, index uint64) {
	l.indexMu.Lock()
	defer l.indexMu.Unlock()
	l.lowWatermarks.set(group, max(l.lowWatermarks.get(group), index))
}

// Retain protects the log from a position on against truncation, whatever the low watermarks are. It protects only the
// last maxBytes of the log, rounded up to whole segments. Each call replaces the previous one, so a call with zero
// maxBytes ends the protection.
func (l *Log) Retain(from Position, maxBytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.retained = 0
	for _, s := range slices.Backward(l.segments[:l.tailAt+1]) {
		if maxBytes <= 0 || s.number < from.segment() {
			return
		}
		if s != l.tail() {
			maxBytes -= s.capacity
		}
		l.retained = s.number
	}
}

// Forget removes the indexes and the low watermark of a group whose replica has been removed from this node, so
// that its records no longer prevent truncation. Everything appended for the group must be durable.
func (l *Log) Forget(group uint32) {
	segments := l.allSegments()
	l.indexMu.Lock()
	defer l.indexMu.Unlock()
	for _, s := range segments {
		s.indexes.last.set(group, 0)
		s.indexes.lowest.set(group, 0)
	}
	l.lowWatermarks.set(group, 0)
}

// GroupsBlockingTruncation returns the groups, ascending, that prevent the removal of the oldest segment: their last
// record in it is above their low watermark, and has not been replaced. It returns none if there is no full segment.
//
// Example: the oldest segment ends with entry 273, and a new leader has replaced the entries from 220 on.
// A low watermark of 220 then releases the segment. An idle group might never reach 273 again.
func (l *Log) GroupsBlockingTruncation() []uint32 {
	s := l.oldest()
	if s == nil {
		return nil
	}
	l.mu.Lock()
	later := slices.Clone(l.segments[1:])
	synced := l.syncedSeq
	l.mu.Unlock()
	l.indexMu.Lock()
	defer l.indexMu.Unlock()
	return slices.DeleteFunc(s.indexes.last.above(&l.lowWatermarks), func(group uint32) bool {
		// Only a durable replacement counts. Other replaced records may stay in the next segment, and
		// recovery must find the reason why they do not follow the snapshot.
		return slices.ContainsFunc(later, func(next *segment) bool {
			lowest := next.indexes.lowest.get(group)
			return lowest > 0 && lowest <= l.lowWatermarks.get(group) && next.indexes.lowestSeq <= synced
		})
	})
}

// oldest returns the oldest segment if only its records could prevent its removal, that is, if the next
// segment is durable. A log therefore always begins with a segment whose first batch was durable, so that
// recovery can distinguish damage there from an unfinished write.
func (l *Log) oldest() *segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tailAt == 0 || l.segments[0].number == l.retained {
		return nil
	}
	next := l.segments[1]
	if next.firstSeq == 0 || next.firstSeq > l.syncedSeq || l.zeroing.seg == l.segments[0] {
		return nil
	}
	return l.segments[0]
}

// Truncate removes the oldest segments as long as the low watermarks of their groups cover all their records. It
// returns the number of removed segments. Each removal is durable before the next begins, so a crash leaves
// no gap.
func (l *Log) Truncate() (removed int, err error) { return l.TruncateBefore(math.MaxUint64) }

// Truncatable reports whether Truncate would remove anything.
func (l *Log) Truncatable() bool { return l.oldest() != nil && !l.pinned() }

// pinned reports whether a group needs the oldest segment because no snapshot covers its records.
func (l *Log) pinned() bool {
	return len(l.GroupsBlockingTruncation()) > 0
}

// TruncateBefore is Truncate, but keeps every segment that has a record appended after position pos. It
// protects records of index 0, which no low watermark covers. Before a truncation their owner appends copies of the
// records that it still needs, and passes the position before the copies. Without pos, a copy at the end of
// an otherwise unneeded segment would be removed too.
func (l *Log) TruncateBefore(pos uint64) (removed int, err error) {
	l.truncateMu.Lock()
	defer l.truncateMu.Unlock()
	for {
		s := l.oldest()
		if s == nil || l.reaches(s, pos) || l.pinned() {
			return removed, nil
		}
		if err := l.o.FS.Remove(s.name); err != nil && !isNotExist(err) {
			return removed, fmt.Errorf("truncate log: %w", err)
		}
		if err := l.o.FS.SyncDir(l.o.Dir); err != nil {
			return removed, fmt.Errorf("truncate log: %w", err)
		}
		l.forget(s)
		l.count.truncated.Add(1)
		removed++
		l.wakePreparer() // the disk may have space now
	}
}

// reaches reports whether a segment contains a record that was appended after pos.
func (l *Log) reaches(s *segment, pos uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return s.lastPos > pos
}

// forget removes the oldest segment from memory. Its file is already deleted.
func (l *Log) forget(s *segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	invariants.Check(l.segments[0] == s && l.tailAt > 0, "segment %d is not the oldest", s.number)
	s.close()
	l.segments = slices.Clone(l.segments[1:])
	l.tailAt--
	l.diskIsTight = false
}
