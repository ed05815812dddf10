package changelog

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/varint"
)

// A Timeline is a random ID for the log entries that one server process appends. A process writes
// its ID to a partition's log when it becomes the leader.
//
// Timelines let a reader of the change log detect that the log was rolled back, for example because
// the cluster was restarted from an older copy of its files. New writes then reuse old indexes, so
// an index alone does not identify an entry. Adding the Raft term does not help, because the copy
// reuses the same terms too. The restarted process does have a new ID, however:
//
//	index     1  2  3  4  5
//	original  A  A  A  A  A
//	restored  A  A  A  B  B
//
// A reader that stopped at index 3 on timeline A can resume in either log. A reader that stopped at
// index 5 on timeline A is rejected by the restored log, where it would silently miss two writes.
//
// Each process appends to only one copy of a log, so two logs that are on the same timeline at some
// index are identical up to that index. Zero means that the timeline is unknown. See
// docs/design/recovery.md.
type Timeline uint32

// FirstTimeline is the timeline on which every new cluster begins.
const FirstTimeline Timeline = 1

// String formats t as 8 hexadecimal digits.
func (t Timeline) String() string { return fmt.Sprintf("%08x", uint32(t)) }

// Cut removes a timeline suffix such as "@9f3c01aa" from text and stores its value in t. If text
// has no such suffix, t is left unchanged.
func (t *Timeline) Cut(text string) (rest string, err error) {
	rest, digits, found := strings.Cut(text, "@")
	if !found {
		return rest, nil
	}
	number, err := strconv.ParseUint(digits, 16, 32)
	*t = Timeline(number)
	return rest, err
}

// A Branch records that the entries starting at index From are on the given timeline.
type Branch struct {
	Timeline Timeline
	From     uint64
}

// A TimelineHistory lists the branches of a log, or of part of a log, from oldest to newest. Values
// are shared and must not be modified.
type TimelineHistory []Branch

// maxBranches is the maximum length of a TimelineHistory, and is enough for 512 elections. Each
// election adds two branches. The first covers the empty entry that Raft appends at the start of a
// term, before the new leader can write its ID. The second is the leader's own timeline.
const maxBranches = 1024

// With returns l extended by b, or l itself if it already ends on b's timeline. The oldest branches
// are discarded to stay within maxBranches.
func (l TimelineHistory) With(b Branch) TimelineHistory {
	if l.Newest() == b.Timeline {
		return l
	}
	// Clip forces append to copy, because l may be shared.
	return append(slices.Clip(l[max(len(l)+1-maxBranches, 0):]), b)
}

// Newest returns the most recent timeline, or 0 if l is empty.
func (l TimelineHistory) Newest() Timeline { return l.At(math.MaxUint64) }

// upTo returns the number of branches that begin at or before index.
func (l TimelineHistory) upTo(index uint64) int {
	return sort.Search(len(l), func(i int) bool { return l[i].From > index })
}

// At returns the timeline of the entry at index, or 0 if the history does not go back that far.
func (l TimelineHistory) At(index uint64) Timeline {
	if n := l.upTo(index); n > 0 {
		return l[n-1].Timeline
	}
	return 0
}

// Between returns the branches that cover the index range [after, last]. The first of them may
// begin before that range.
func (l TimelineHistory) Between(after, last uint64) TimelineHistory {
	return l[max(l.upTo(after)-1, 0):l.upTo(last)]
}

// Check verifies that the log contains everything that a reader has seen, and returns a
// *TimelineError otherwise. The cursor c holds the index at which the reader stopped and the
// timeline that it last saw.
//
// The cursor is valid if the log is on that timeline at c.Index or at any later index. For example,
// if timeline A starts at index 1 and B at index 4, a cursor at index 3 may name A or B, but a
// cursor at index 5 must name B. The check always succeeds if the cursor has no timeline or l is
// empty.
func (l TimelineHistory) Check(c Cursor) error {
	rest := l.Between(c.Index, math.MaxUint64)
	if c.Timeline == 0 || len(l) == 0 ||
		slices.ContainsFunc(rest, func(b Branch) bool { return b.Timeline == c.Timeline }) {
		return nil
	}
	return &TimelineError{c, rest[0]}
}

// A TimelineError reports that a reader's cursor comes from a different log, which used the same
// indexes for other writes.
type TimelineError struct {
	Cursor
	Found Branch // the log's branch at the cursor's index
}

func (e *TimelineError) Error() string {
	return fmt.Sprintf("the position expects index %d of partition %d to be on timeline %v, but the log is "+
		"on timeline %v starting at index %d: the data was rolled back to an older copy or lost its "+
		"most recent writes",
		e.Index, e.Partition, e.Timeline, e.Found.Timeline, e.Found.From)
}

// Contradicts reports whether the logs described by l and other are known to differ at or before
// index, which l's log must have reached. The other log may be shorter, so the comparison goes no
// further than the start of its newest branch.
func (l TimelineHistory) Contradicts(other TimelineHistory, index uint64) bool {
	if len(other) == 0 {
		return false
	}
	index = min(index, other[len(other)-1].From)
	timeline := l.At(index)
	otherTimeline := other.At(index)
	return timeline != 0 && otherTimeline != 0 && timeline != otherTimeline
}

// DecodeTimelineHistory decodes the output of TimelineHistory.Append. It returns nil if b is empty
// or malformed.
func DecodeTimelineHistory(b []byte) TimelineHistory {
	d := newDecoder(b)
	if l := d.timelineHistory(); !d.Failed {
		return l
	}
	return nil
}

// Append appends the encoding of l to dst.
func (l TimelineHistory) Append(dst []byte) []byte {
	dst = varint.Append(dst, uint64(len(l)))
	for _, b := range l {
		dst = varint.Append(dst, uint64(b.Timeline), b.From)
	}
	return dst
}

// timelineHistory decodes a list of branches. Each is two varints, and so occupies at least two
// bytes.
func (d *decoder) timelineHistory() (l TimelineHistory) {
	for range d.Count(2) {
		l = append(l, Branch{Timeline(d.AtMost(math.MaxUint32)), d.Number()})
	}
	return l
}
