package changelog

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/varint"
)

// Cursor is the place in a partition after all records up to Index.
type Cursor struct {
	Partition int
	Index     uint64
	// Passed divides the batches of the partition: those up to this id are before the place, and the
	// others after it. It is needed only if a position may lie between the parts of a batch, as the
	// snapshots of the partitions do. See statemachine.Group.Passed.
	Passed BatchID
	// Timeline is that of the entry at Index; 0: any.
	Timeline Timeline
}

// Position has a cursor for each partition that exists at its place. It lacks the partitions of later splits.
type Position []Cursor

// ClusterDigits is how much of a cluster's id the text of a position has.
const ClusterDigits = 8

// Text returns a position in a cluster as people and programs store it: "5f1c09ab/0:17@00000001,2:9,1:5@9f3c01aa".
// A timeline holds for the following cursors, too. A leader has the same one in all its partitions, so a text
// has only a few. It leaves out Cursor.Passed.
func (p Position) Text(cluster string) string {
	text := fmt.Appendf(nil, "%.*s/", ClusterDigits, cluster)
	var timeline Timeline
	byTimeline := func(a, b Cursor) int { return cmp.Compare(a.Timeline, b.Timeline) }
	for i, c := range slices.SortedStableFunc(slices.Values(p), byTimeline) {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(strconv.AppendInt(text, int64(c.Partition), 10), ':')
		text = strconv.AppendUint(text, c.Index, 10)
		if c.Timeline != timeline {
			timeline = c.Timeline
			text = fmt.Appendf(text, "@%v", timeline)
		}
	}
	return string(text)
}

// ParsePosition reads the result of Position.Text.
func ParsePosition(text string) (cluster string, p Position, err error) {
	cluster, cursors, _ := strings.Cut(text, "/")
	var timeline Timeline
	for part := range strings.SplitSeq(cursors, ",") {
		part, badTimeline := timeline.Cut(part)
		name, place, _ := strings.Cut(part, ":")
		number, badNumber := strconv.ParseUint(name, 10, 14)
		index, badIndex := strconv.ParseUint(place, 10, 63)
		if cmp.Or(badTimeline, badNumber, badIndex) != nil || p.find(int(number)) != nil || len(cluster) != ClusterDigits {
			return "", nil, fmt.Errorf("%.80q is not a position of a change feed", text)
		}
		p = append(p, Cursor{Partition: int(number), Index: index, Timeline: timeline})
	}
	return cluster, p, nil
}

// find returns the cursor of a partition; nil: p has none.
func (p Position) find(partition int) *Cursor {
	if i := slices.IndexFunc(p, func(c Cursor) bool { return c.Partition == partition }); i >= 0 {
		return &p[i]
	}
	return nil
}

// Check returns an error unless a reader can continue after p in the cluster whose partitions have these ends.
// It is a *TimelineError if any partition has forked.
func (p Position) Check(ends []End) error {
	later := map[int]bool{} // the partitions that are split off after p
	for _, end := range ends {
		c := p.find(end.Partition)
		for _, child := range end.Children {
			later[child.Partition] = c == nil || c.Index < child.Index
		}
		if c == nil {
			continue
		}
		if err := end.Lineage.Check(*c); err != nil {
			return err
		}
	}
	for _, end := range ends {
		if p.find(end.Partition) == nil && !later[end.Partition] {
			return fmt.Errorf("the position is incomplete: it lacks partition %d", end.Partition)
		}
	}
	return nil
}

// End is the newest place of a running partition.
type End struct {
	Cursor
	Children []Cursor // the partitions that were split off before it, each with the index of its split
	// Lineage may end with a branch after Index, which the next entry will begin.
	Lineage Lineage
}

// Append appends the encoding.
func (e *End) Append(dst []byte) []byte {
	dst = varint.Append(dst, uint64(e.Partition), e.Index, e.Passed.Epoch, e.Passed.Counter, uint64(len(e.Children)))
	for _, child := range e.Children {
		dst = varint.Append(dst, uint64(child.Partition), child.Index)
	}
	return e.Lineage.Append(dst)
}

// DecodeEnd returns an End, or ErrDamaged.
func DecodeEnd(b []byte) (e End, err error) {
	d := decoderOf(b)
	e.Cursor = Cursor{Partition: d.below(MaxPartitions), Index: d.Number(), Passed: BatchID{d.Number(), d.Number()}}
	for range d.Count(2) {
		e.Children = append(e.Children, Cursor{Partition: d.below(MaxPartitions), Index: d.Number()})
	}
	e.Lineage = d.lineage()
	e.Timeline = e.Lineage.At(e.Index)
	if d.Failed || len(d.Unread) > 0 {
		return End{}, ErrDamaged
	}
	return e, nil
}

// MaxIndex returns the highest index of any partition.
func (p Position) MaxIndex() (index uint64) {
	for _, c := range p {
		index = max(index, c.Index)
	}
	return index
}
