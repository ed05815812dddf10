package wal

import (
	"fmt"
	"math"
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/invariants"
)

// This file reclaims disk space by removing the oldest segments (log files). Several groups,
// typically the partitions' Raft groups, share each segment. Each group has a low watermark, the
// index up to which a snapshot covers its records, and a segment can be removed once no group needs
// any record in it.

// SetLowWatermark records that a published snapshot covers a group's records up to index, so that
// the log no longer needs them. A low watermark never decreases. For example, after taking a
// snapshot of group 7 at index 1000, call SetLowWatermark(7, 1000) and then Truncate.
func (l *Log) SetLowWatermark(group uint32, index uint64) {
	l.indexMu.Lock()
	defer l.indexMu.Unlock()
	l.lowWatermarks.set(group, max(l.lowWatermarks.get(group), index))
}

// Retain protects the records at and after from against truncation, regardless of the low
// watermarks. At most the last maxBytes of the log are protected, rounded up to whole segments.
// Each call replaces the previous one, so passing zero for maxBytes removes the protection.
func (l *Log) Retain(from Position, maxBytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.retained = 0
	for _, s := range slices.Backward(l.segments[:l.tailIndex+1]) {
		if maxBytes <= 0 || s.number < from.segment() {
			return
		}
		// The tail is never truncated anyway, so it does not count toward the limit.
		if s != l.tail() {
			maxBytes -= s.capacity
		}
		l.retained = s.number
	}
}

// Forget clears a group's indexes and low watermark, so that its records no longer block
// truncation. It is called when the group's replica has been removed from this node. All of the
// group's records must be durable.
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

// GroupsBlockingTruncation returns, in ascending order, the groups that prevent the oldest segment
// from being removed. A group blocks removal if its last record in that segment is above its low
// watermark and has not been replaced. The result is empty if there is no full segment.
//
// Replaced records need special treatment. Suppose that the oldest segment ends with entry 273, and
// a new leader has replaced the entries from 220 onward. A low watermark of 220 is then enough to
// release the segment. Waiting for 273 would not work, because an idle group might never reach that
// index again.
func (l *Log) GroupsBlockingTruncation() []uint32 {
	s := l.oldestRemovable()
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
		// The replacement counts only once it is durable. Some of the replaced records may remain
		// in the next segment, and recovery needs to see the replacement to explain why they do not
		// follow on from the snapshot.
		return slices.ContainsFunc(later, func(next *segment) bool {
			lowest := next.indexes.lowest.get(group)
			return lowest > 0 && lowest <= l.lowWatermarks.get(group) && next.indexes.lowestSeq <= synced
		})
	})
}

// oldestRemovable returns the oldest segment if it is a candidate for removal, and nil otherwise.
// The segment must not be retained or in the process of being zeroed, and the next segment must
// contain a durable batch. The last condition guarantees that a truncated log starts with a batch
// that was durable, so recovery can treat an invalid first batch as corruption rather than as a
// torn write.
func (l *Log) oldestRemovable() *segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tailIndex == 0 || l.segments[0].number == l.retained {
		return nil
	}
	next := l.segments[1]
	if next.firstSeq == 0 || next.firstSeq > l.syncedSeq || l.zeroing.seg == l.segments[0] {
		return nil
	}
	return l.segments[0]
}

// Truncate removes segments, oldest first, until it reaches one with records that the low
// watermarks do not cover. It returns the number of segments removed. Each removal is made durable
// before the next one starts, so a crash cannot leave a gap.
func (l *Log) Truncate() (removed int, err error) { return l.TruncateBefore(math.MaxUint64) }

// Truncatable reports whether Truncate would remove anything.
func (l *Log) Truncatable() bool { return l.oldestRemovable() != nil && !l.truncationBlocked() }

// truncationBlocked reports whether a group needs the oldest segment because no snapshot covers its
// records.
func (l *Log) truncationBlocked() bool {
	return len(l.GroupsBlockingTruncation()) > 0
}

// TruncateBefore is like Truncate, but keeps every segment that contains a record appended after
// position pos.
//
// It exists to protect records with index 0, to which low watermarks do not apply. Before
// truncating, the owner of such records appends fresh copies of the ones it still needs, and passes
// the position just before the copies. Without this limit, a copy that landed at the end of an
// otherwise obsolete segment would be removed too.
func (l *Log) TruncateBefore(pos uint64) (removed int, err error) {
	l.truncateMu.Lock()
	defer l.truncateMu.Unlock()
	for {
		s := l.oldestRemovable()
		if s == nil || l.hasRecordsAfter(s, pos) || l.truncationBlocked() {
			return removed, nil
		}
		if err := l.o.FS.Remove(s.name); err != nil && !isNotExist(err) {
			return removed, fmt.Errorf("truncate log: %w", err)
		}
		if err := l.o.FS.SyncDir(l.o.Dir); err != nil {
			return removed, fmt.Errorf("truncate log: %w", err)
		}
		l.removeFromList(s)
		l.count.truncated.Add(1)
		removed++
		l.wakePreparer() // the disk may have space now
	}
}

// hasRecordsAfter reports whether s contains a record that was appended after pos.
func (l *Log) hasRecordsAfter(s *segment, pos uint64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return s.lastPos > pos
}

// removeFromList removes s, the oldest segment, from the segment list after its file has been
// deleted.
func (l *Log) removeFromList(s *segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	invariants.Check(l.segments[0] == s && l.tailIndex > 0, "segment %d is not the oldest", s.number)
	s.close()
	l.segments = slices.Clone(l.segments[1:])
	l.tailIndex--
	l.diskIsTight = false
}
