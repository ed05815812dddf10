package changelog

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/varint"
)

// A Cursor marks how far a reader has consumed one partition's change log. It points just after the
// record at log index Index.
type Cursor struct {
	Partition int
	Index     uint64
	// Passed is the ID of the last batch (cross-partition write) before the cursor. Every partition
	// commits batches in ID order, so batches with a higher ID come after it.
	//
	// A batch has one record in each of its partitions. If each partition starts from its own
	// snapshot, some of those records may be behind their cursors and others ahead. Passed tells
	// the reader not to wait for the ones that are behind. It is not needed otherwise. See
	// statemachine.Group.Passed.
	Passed BatchID
	// Timeline is the random ID of the process that wrote the entry at Index. It reveals whether
	// the log has since been rolled back and the index reused for another write. Zero matches any
	// timeline.
	Timeline Timeline
}

// A Position is a point in the change log of the whole cluster. It holds one cursor for each
// partition that exists at that point, so partitions created by later splits are absent.
type Position []Cursor

// ClusterDigits is the number of leading digits of the cluster ID that appear in the text form of a
// position.
const ClusterDigits = 8

// Text returns the form in which users and applications store a position, such as
// "5f1c09ab/0:17@00000001,2:9,1:5@9f3c01aa". The cluster ID is followed by partition:index pairs. A
// timeline, written after "@", also applies to the pairs that follow it. Since a leader uses the
// same timeline for all of its partitions, only a few timelines appear. Cursor.Passed is omitted.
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

// ParsePosition parses the output of Position.Text.
func ParsePosition(text string) (cluster string, p Position, err error) {
	cluster, cursors, _ := strings.Cut(text, "/")
	var timeline Timeline
	for part := range strings.SplitSeq(cursors, ",") {
		part, err1 := timeline.Cut(part)
		partitionText, indexText, _ := strings.Cut(part, ":")
		// The 14 bits limit the number to less than MaxPartitions.
		partition, err2 := strconv.ParseUint(partitionText, 10, 14)
		index, err3 := strconv.ParseUint(indexText, 10, 63)
		if cmp.Or(err1, err2, err3) != nil || p.find(int(partition)) != nil || len(cluster) != ClusterDigits {
			return "", nil, fmt.Errorf("%.80q is not a position in the change feed", text)
		}
		p = append(p, Cursor{Partition: int(partition), Index: index, Timeline: timeline})
	}
	return cluster, p, nil
}

// find returns the cursor for the given partition, or nil if there is none.
func (p Position) find(partition int) *Cursor {
	if i := slices.IndexFunc(p, func(c Cursor) bool { return c.Partition == partition }); i >= 0 {
		return &p[i]
	}
	return nil
}

// Check verifies that a reader can resume at p in a cluster whose partitions have the given ends.
// It returns a *TimelineError if the log of any partition has diverged from the one that p was
// taken from.
//
// p must have a cursor for every partition that existed at that point. For example, if partition 4
// was split off from partition 0 at index 90, a position at 0:80 may omit partition 4, because the
// reader will discover it on reaching the split. A position at 0:95 must include it.
func (p Position) Check(ends []End) error {
	later := map[int]bool{} // partitions created by a split after p
	for _, end := range ends {
		c := p.find(end.Partition)
		for _, child := range end.Children {
			later[child.Partition] = c == nil || c.Index < child.Index
		}
		if c == nil {
			continue
		}
		if err := end.Timelines.Check(*c); err != nil {
			return err
		}
	}
	for _, end := range ends {
		if p.find(end.Partition) == nil && !later[end.Partition] {
			return fmt.Errorf("the position is incomplete: partition %d is missing", end.Partition)
		}
	}
	return nil
}

// End describes the current end of a running partition's log.
type End struct {
	Cursor
	// Children lists the partitions split off so far, each with the index of its split.
	Children []Cursor
	// Timelines lists the timelines of the partition's log, each with the index at which it starts.
	// The last one may start after Index, in which case the next entry will be the first on it.
	Timelines TimelineHistory
}

// Append appends the encoding of e to dst.
func (e *End) Append(dst []byte) []byte {
	dst = varint.Append(dst, uint64(e.Partition), e.Index, e.Passed.Epoch, e.Passed.Counter, uint64(len(e.Children)))
	for _, child := range e.Children {
		dst = varint.Append(dst, uint64(child.Partition), child.Index)
	}
	return e.Timelines.Append(dst)
}

// DecodeEnd decodes the output of End.Append. It returns ErrCorrupt if b is malformed.
func DecodeEnd(b []byte) (e End, err error) {
	d := newDecoder(b)
	e.Cursor = Cursor{Partition: d.below(MaxPartitions), Index: d.Number(), Passed: BatchID{d.Number(), d.Number()}}
	// Each child occupies at least two bytes, one for each varint.
	for range d.Count(2) {
		e.Children = append(e.Children, Cursor{Partition: d.below(MaxPartitions), Index: d.Number()})
	}
	e.Timelines = d.timelineHistory()
	e.Timeline = e.Timelines.At(e.Index)
	if d.Failed || len(d.Unread) > 0 {
		return End{}, ErrCorrupt
	}
	return e, nil
}

// MaxIndex returns the highest index among the cursors of p.
func (p Position) MaxIndex() (index uint64) {
	for _, c := range p {
		index = max(index, c.Index)
	}
	return index
}
