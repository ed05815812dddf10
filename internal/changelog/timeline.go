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

// Timeline names a part of a log, as in PostgreSQL. Two logs with the same timeline at an index are equal up
// to that index. See decision 0085. 0 means that the timeline is not known.
type Timeline uint32

// FirstTimeline is the timeline on which every new cluster begins.
const FirstTimeline Timeline = 1

// String returns 8 hexadecimal digits.
func (t Timeline) String() string { return fmt.Sprintf("%08x", uint32(t)) }

// Cut returns a text without an end such as "@9f3c01aa", and sets t to that timeline if there is one.
func (t *Timeline) Cut(text string) (rest string, err error) {
	rest, digits, found := strings.Cut(text, "@")
	if !found {
		return rest, nil
	}
	number, err := strconv.ParseUint(digits, 16, 32)
	*t = Timeline(number)
	return rest, err
}

// Branch says that the entries from an index on are on a timeline.
type Branch struct {
	Timeline Timeline
	From     uint64
}

// Lineage has the branches of a log, or of a part of it, oldest first. It is shared, so never change it.
type Lineage []Branch

// maxBranches limits a Lineage. An election adds two branches.
const maxBranches = 1024

// With returns the lineage with a further branch, unless it ends on that timeline already.
func (l Lineage) With(b Branch) Lineage {
	if l.Newest() == b.Timeline {
		return l
	}
	return append(slices.Clip(l[max(len(l)+1-maxBranches, 0):]), b)
}

// Newest returns the last timeline.
func (l Lineage) Newest() Timeline { return l.At(math.MaxUint64) }

// upTo returns the number of branches that begin at an index or before it.
func (l Lineage) upTo(index uint64) int {
	return sort.Search(len(l), func(i int) bool { return l[i].From > index })
}

// At returns the timeline of an index, or 0 if the lineage begins later.
func (l Lineage) At(index uint64) Timeline {
	if n := l.upTo(index); n > 0 {
		return l[n-1].Timeline
	}
	return 0
}

// Between returns the branches of the indexes from after to last.
func (l Lineage) Between(after, last uint64) Lineage { return l[max(l.upTo(after)-1, 0):l.upTo(last)] }

// Check returns a *TimelineError unless the log has all that a reader has seen up to a cursor. The cursor may
// name a later timeline than that of its index. It passes if it names none, or if l is empty.
func (l Lineage) Check(c Cursor) error {
	rest := l.Between(c.Index, math.MaxUint64)
	if c.Timeline == 0 || len(l) == 0 ||
		slices.ContainsFunc(rest, func(b Branch) bool { return b.Timeline == c.Timeline }) {
		return nil
	}
	return &TimelineError{c, rest[0]}
}

// TimelineError says that a reader has followed another log with the same indexes.
type TimelineError struct {
	Cursor
	Found Branch // what the log has at the cursor's index
}

func (e *TimelineError) Error() string {
	return fmt.Sprintf("index %d of partition %d is on timeline %v in the position, but the log has timeline %v "+
		"from index %d on: the data was set back to a copy, or has lost its last writes",
		e.Index, e.Partition, e.Timeline, e.Found.Timeline, e.Found.From)
}

// Contradicts reports whether two logs are known to differ at or before an index that l has reached. other may
// end earlier, so it counts only up to the start of its newest branch.
func (l Lineage) Contradicts(other Lineage, index uint64) bool {
	if len(other) == 0 {
		return false
	}
	index = min(index, other[len(other)-1].From)
	mine := l.At(index)
	theirs := other.At(index)
	return mine != 0 && theirs != 0 && mine != theirs
}

// DecodeLineage reads the result of Append. It returns nil if b is empty or malformed.
func DecodeLineage(b []byte) Lineage {
	d := decoderOf(b)
	if l := d.lineage(); !d.Failed {
		return l
	}
	return nil
}

// Append appends the encoded lineage.
func (l Lineage) Append(dst []byte) []byte {
	dst = varint.Append(dst, uint64(len(l)))
	for _, b := range l {
		dst = varint.Append(dst, uint64(b.Timeline), b.From)
	}
	return dst
}

func (d *decoder) lineage() (l Lineage) {
	for range d.Count(2) {
		l = append(l, Branch{Timeline(d.AtMost(math.MaxUint32)), d.Number()})
	}
	return l
}
