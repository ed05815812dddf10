package archive

import (
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/history"
)

const (
	functionsDir = "functions"
	requestsDir  = "requests"
)

func partitionDir(partition int) string { return fmt.Sprintf("p%05d", partition) }

func parsePartitionDir(name string) (partition int, ok bool) {
	_, _ = fmt.Sscanf(name, "p%d", &partition) // the next line checks the result
	return partition, partition >= 0 && partition < history.MaxPartitions && partitionDir(partition) == name
}

// The kinds of chapters.
const (
	continued = ""
	first     = "-first" // no records precede it, so it needs a base
	born      = "-born"  // it begins with its partition
)

// chapter is a folder of objects with records.
type chapter struct {
	start uint64 // its first object has the records after this index
	kind  string
}

func (c chapter) String() string { return fmt.Sprintf("%020d%s", c.start, c.kind) }

func parseChapter(name string) (c chapter, ok bool) {
	_, _ = fmt.Sscanf(name, "%d%s", &c.start, &c.kind) // the kind may be missing
	return c, c.String() == name && (c.kind == continued || c.kind == first || c.kind == born)
}

// object names the records with an index above after, up to last.
type object struct {
	chapter     chapter
	after, last uint64
	time        int64 // of its last record, or else of the upload; unix ms
	bytes       int64
	holder      uint32 // two nodes never write the same object
	events      bool   // it has a flush or a swap
}

func (o object) String() string {
	ending := "records"
	if o.events {
		ending = "events"
	}
	return fmt.Sprintf("%020d-%020d-%d-%d-%08x.%s", o.after, o.last, o.time, o.bytes, o.holder, ending)
}

func (o object) path(partition int) string {
	return partitionDir(partition) + "/" + o.chapter.String() + "/" + o.String()
}

func parseObject(in chapter, name string) (o object, ok bool) {
	o = object{chapter: in, events: strings.HasSuffix(name, ".events")}
	_, _ = fmt.Sscanf(name, "%d-%d-%d-%d-%x", &o.after, &o.last, &o.time, &o.bytes, &o.holder)
	return o, o.String() == name && o.after <= o.last
}

// snapshotName names the file of a base.
type snapshotName struct {
	index  uint64
	holder uint32
}

func (s snapshotName) String() string { return fmt.Sprintf("%020d-%08x.snap", s.index, s.holder) }

func parseSnapshotName(name string) (s snapshotName, ok bool) {
	_, _ = fmt.Sscanf(name, "%d-%x", &s.index, &s.holder)
	return s, s.String() == name
}

// baseName names the description of a base. It is zero if there is none.
type baseName struct {
	file  snapshotName
	at    int64 // Base.At
	bytes int64 // of the file
}

func (b baseName) String() string {
	return fmt.Sprintf("%020d-%08x-%d-%d.base", b.file.index, b.file.holder, b.at, b.bytes)
}

func parseBaseName(name string) (b baseName, ok bool) {
	_, _ = fmt.Sscanf(name, "%d-%x-%d-%d", &b.file.index, &b.file.holder, &b.at, &b.bytes)
	return b, b.String() == name
}

// Base describes a snapshot in the archive.
type Base struct {
	history.Base
	// Needs is a place after the other parts of each transaction of which the snapshot has a part. A state
	// with this base is whole if it has reached both Index and Passed of each cursor.
	Needs history.Position
	// At is a time from which on each state has reached Needs, unix ms.
	At      int64
	Bytes   int64
	Entries uint64
}

func (b *Base) name() baseName { return baseName{snapshotName{b.Index, b.Holder}, b.At, b.Bytes} }

// Reaches reports whether a cursor is at one of Base.Needs, or after it.
func Reaches(c, need history.Cursor) bool {
	return c.Index >= need.Index && c.Passed.Compare(need.Passed) >= 0
}
