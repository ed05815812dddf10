package history

import (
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
	// snapshots of the partitions do. See replica.Group.Passed.
	Passed BatchID
}

// Position has a cursor for each partition that exists at its place. It lacks the partitions of later splits.
type Position []Cursor

// String returns a form such as "0:17,1:5". It leaves out Cursor.Passed.
func (p Position) String() string {
	var text []byte
	for i, c := range p {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(strconv.AppendInt(text, int64(c.Partition), 10), ':')
		text = strconv.AppendUint(text, c.Index, 10)
	}
	return string(text)
}

// ParsePosition reads the result of Position.String.
func ParsePosition(text string) (Position, error) {
	var p Position
	for part := range strings.SplitSeq(text, ",") {
		name, place, _ := strings.Cut(part, ":")
		number, badNumber := strconv.ParseUint(name, 10, 14)
		index, badIndex := strconv.ParseUint(place, 10, 63)
		if badNumber != nil || badIndex != nil || p.has(int(number)) {
			return nil, fmt.Errorf("%.80q is not a position in the history", text)
		}
		p = append(p, Cursor{Partition: int(number), Index: index})
	}
	return p, nil
}

func (p Position) has(partition int) bool {
	return slices.ContainsFunc(p, func(c Cursor) bool { return c.Partition == partition })
}

// End is the newest place of a running partition.
type End struct {
	Cursor
	Children []int // the partitions that were split off before it
}

// Append appends the encoding.
func (e *End) Append(dst []byte) []byte {
	dst = varint.Append(dst, uint64(e.Partition), e.Index, e.Passed.Epoch, e.Passed.Counter, uint64(len(e.Children)))
	for _, child := range e.Children {
		dst = varint.Append(dst, uint64(child))
	}
	return dst
}

// DecodeEnd returns an End, or ErrDamaged.
func DecodeEnd(b []byte) (e End, err error) {
	d := decoderOf(b)
	e.Cursor = Cursor{d.below(MaxPartitions), d.Number(), BatchID{d.Number(), d.Number()}}
	for range d.Count(1) {
		e.Children = append(e.Children, d.below(MaxPartitions))
	}
	if d.Failed || len(d.Unread) > 0 {
		return End{}, ErrDamaged
	}
	return e, nil
}
