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
	if l.oldestRemovable() == nil {
		return nil
	}
	return l.groupsNeeding(l.allSegments(), nil)
}

// groupsNeeding returns the groups that need segments[0]. covered may raise the low watermarks for
// the purpose of this call.
func (l *Log) groupsNeeding(segments []*segment, covered map[uint32]uint64) []uint32 {
	l.mu.Lock()
	synced := l.syncedSeq
	l.mu.Unlock()
	l.indexMu.Lock()
	defer l.indexMu.Unlock()
	watermark := func(group uint32) uint64 { return max(l.lowWatermarks.get(group), covered[group]) }
	return slices.DeleteFunc(segments[0].indexes.last.above(watermark), func(group uint32) bool {
		// The replacement counts only once it is durable. Some of the replaced records may remain
		// in the next segment, and recovery needs to see the replacement to explain why they do not
		// follow on from the snapshot.
		return slices.ContainsFunc(segments[1:], func(next *segment) bool {
			lowest := next.indexes.lowest.get(group)
			return lowest > 0 && lowest <= watermark(group) && next.indexes.lowestSeq <= synced
		})
	})
}

// FirstNeeded returns the number of the oldest segment that recovery needs if each group starts
// from a snapshot at the index in covered, or at its low watermark if that is higher.
//
// Every segment with a record appended after position pos is needed too. This protects the records
// with index 0, which no snapshot covers. Their owner appends fresh copies of the ones that it still
// needs, and passes the position just before the copies.
func (l *Log) FirstNeeded(covered map[uint32]uint64, pos uint64) uint64 {
	segments := l.allSegments()
	for len(segments) > 1 {
		l.mu.Lock()
		isCandidate := segments[0].lastPos <= pos && l.beginsDurably(segments[1])
		l.mu.Unlock()
		if !isCandidate || len(l.groupsNeeding(segments, covered)) > 0 {
			break
		}
		segments = segments[1:]
	}
	return segments[0].number
}

// beginsDurably reports whether the first batch of s is durable. Only such a segment may become the
// start of the log, so that recovery can treat an invalid first batch as corruption rather than as a
// torn write. l.mu must be held.
func (l *Log) beginsDurably(s *segment) bool { return s.firstSeq != 0 && s.firstSeq <= l.syncedSeq }

// oldestRemovable returns the oldest segment if it is a candidate for removal, and nil otherwise.
// The segment must not be retained or in the process of being zeroed, and the next segment must
// contain a durable batch.
func (l *Log) oldestRemovable() *segment {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.tailIndex == 0 || l.segments[0].number == l.retained {
		return nil
	}
	if !l.beginsDurably(l.segments[1]) || l.zeroing.seg == l.segments[0] {
		return nil
	}
	return l.segments[0]
}

// Truncate removes segments, oldest first, until it reaches one with records that the low
// watermarks do not cover. It returns the number of segments removed. Each removal is made durable
// before the next one starts, so a crash cannot leave a gap.
func (l *Log) Truncate() (removed int, err error) { return l.TruncateBefore(math.MaxUint64) }

// Truncatable reports whether Truncate would remove anything.
func (l *Log) Truncatable() bool {
	l.truncateMu.Lock()
	defer l.truncateMu.Unlock()
	return len(l.skipped) > 0 || (l.oldestRemovable() != nil && !l.truncationBlocked())
}

// truncationBlocked reports whether a group needs the oldest segment because no snapshot covers its
// records.
func (l *Log) truncationBlocked() bool {
	return len(l.GroupsBlockingTruncation()) > 0
}

// TruncateBefore is like Truncate, but keeps the segment with the number first and all later ones.
func (l *Log) TruncateBefore(first uint64) (removed int, err error) {
	l.truncateMu.Lock()
	defer l.truncateMu.Unlock()
	for ; len(l.skipped) > 0; l.skipped = l.skipped[1:] {
		if err := l.removeDurably(segmentName(l.o.Dir, l.skipped[0])); err != nil {
			return 0, fmt.Errorf("truncate log: %w", err)
		}
	}
	for {
		s := l.oldestRemovable()
		if s == nil || s.number >= first || l.truncationBlocked() {
			return removed, nil
		}
		// The sync that made s removable may not have closed it yet, and Windows cannot remove a
		// file that is open for writing.
		l.closeFullSegments()
		if err := l.removeDurably(s.name); err != nil {
			return removed, fmt.Errorf("truncate log: %w", err)
		}
		l.removeFromList(s)
		l.count.truncated.Add(1)
		removed++
		l.wakePreparer() // the disk may have space now
	}
}

// LastMissing returns the path and the number of the newest segment whose file someone else has
// deleted. The number is 0 if there is none.
func (l *Log) LastMissing() (path string, number uint64) {
	l.truncateMu.Lock()
	defer l.truncateMu.Unlock()
	for _, s := range slices.Backward(l.allSegments()) {
		if _, err := l.o.FS.Stat(s.name); isNotExist(err) {
			return s.name, s.number
		}
	}
	return "", 0
}

// removeDurably deletes a segment file, if it exists, and syncs the directory.
func (l *Log) removeDurably(path string) error {
	if err := l.o.FS.Remove(path); err != nil && !isNotExist(err) {
		return err
	}
	return l.o.FS.SyncDir(l.o.Dir)
}

// removeFromList removes s, the oldest segment, from the segment list after its file has been
// deleted.
func (l *Log) removeFromList(s *segment) {
	l.mu.Lock()
	defer l.mu.Unlock()
	invariants.Check(l.segments[0] == s && l.tailIndex > 0, "segment %d is not the oldest", s.number)
	l.segments = slices.Clone(l.segments[1:])
	l.tailIndex--
	l.diskIsTight = false
}
