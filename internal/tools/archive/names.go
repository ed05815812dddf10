package archive

import (
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/changelog"
)

const (
	functionsDir = "functions"
	requestsDir  = "requests"
	progressDir  = "progress"
)

func partitionDir(partition int) string { return fmt.Sprintf("p%05d", partition) }

func parsePartitionDir(name string) (partition int, ok bool) {
	_, _ = fmt.Sscanf(name, "p%d", &partition) // the next line checks the result
	return partition, partition >= 0 && partition < changelog.MaxPartitions && partitionDir(partition) == name
}

// chapter is a folder of objects with records.
type chapter struct {
	start             uint64 // its first object has the records after this index
	startsAtBeginning bool   // it begins with its partition, so it needs no base
}

const beginningSuffix = "-born"

func (c chapter) String() string {
	name := fmt.Sprintf("%020d", c.start)
	if c.startsAtBeginning {
		name += beginningSuffix
	}
	return name
}

func parseChapter(name string) (c chapter, ok bool) {
	c.startsAtBeginning = strings.HasSuffix(name, beginningSuffix)
	_, _ = fmt.Sscanf(name, "%d", &c.start)
	return c, c.String() == name
}

// origin is a part of the name of each object with records or keys.
type origin struct {
	timeline changelog.Timeline // of the object's last index
	process  changelog.Timeline // that has uploaded it: two processes never write the same object
}

func (o origin) String() string { return fmt.Sprintf("%v-%v", o.timeline, o.process) }

// object names the records with an index above after, up to last.
type object struct {
	chapter     chapter
	after, last uint64
	complete    int64 // as head.Complete; 0: not known
	bytes       int64
	origin
	events bool // it has a flush or a swap
}

func (o object) String() string {
	ending := "records"
	if o.events {
		ending = "events"
	}
	return fmt.Sprintf("%020d-%020d-%d-%d-%v.%s", o.after, o.last, o.complete, o.bytes, o.origin, ending)
}

func (o object) path(partition int) string {
	return partitionDir(partition) + "/" + o.chapter.String() + "/" + o.String()
}

// beginsPartition reports whether the object has the first records of its partition.
func (o object) beginsPartition() bool {
	return o.chapter.startsAtBeginning && o.after == o.chapter.start
}

func parseObject(in chapter, name string) (o object, ok bool) {
	o = object{chapter: in, events: strings.HasSuffix(name, ".events")}
	_, _ = fmt.Sscanf(name, "%d-%d-%d-%d-%x-%x", &o.after, &o.last, &o.complete, &o.bytes, &o.timeline, &o.process)
	return o, o.String() == name && o.after <= o.last
}

// snapshotName names the file of a base snapshot.
type snapshotName struct {
	index uint64
	origin
}

func snapshotOf(b changelog.BaseSnapshot) snapshotName {
	return snapshotName{b.Index, origin{b.Timeline, changelog.Timeline(b.Holder)}}
}

func (s snapshotName) String() string { return fmt.Sprintf("%020d-%v.snap", s.index, s.origin) }

func parseSnapshotName(name string) (s snapshotName, ok bool) {
	_, _ = fmt.Sscanf(name, "%d-%x-%x", &s.index, &s.timeline, &s.process)
	return s, s.String() == name
}

// baseName names the description of a base snapshot. It is zero if there is none.
type baseName struct {
	file  snapshotName
	at    int64 // Base.At
	bytes int64 // of the file
}

func (b baseName) String() string {
	return fmt.Sprintf("%020d-%v-%d-%d.base", b.file.index, b.file.origin, b.at, b.bytes)
}

func parseBaseName(name string) (b baseName, ok bool) {
	_, _ = fmt.Sscanf(name, "%d-%x-%x-%d-%d", &b.file.index, &b.file.timeline, &b.file.process, &b.at, &b.bytes)
	return b, b.String() == name
}

// Base describes a snapshot in the archive.
type Base changelog.ArchivedSnapshot

func (b *Base) name() baseName { return baseName{snapshotOf(b.BaseSnapshot), b.At, b.Bytes} }

// Reaches reports whether a cursor is at one of Base.Needs, or after it.
func Reaches(c, need changelog.Cursor) bool {
	return c.Index >= need.Index && c.Passed.Compare(need.Passed) >= 0
}
