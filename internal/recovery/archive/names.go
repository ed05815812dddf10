package archive

import (
	"fmt"
	"strings"

	"github.com/prakashpandey/vegadb/internal/changelog"
)

// This file formats and parses the names of the objects in an archive. Each partition has a
// directory that holds base snapshots, from which a restore starts, and the change log records that
// are replayed on top of them:
//
//	p00003/INDEX-ORIGIN.snap                               a snapshot's data
//	p00003/INDEX-ORIGIN-TIME-BYTES.base                    its descriptor
//	p00003/START/AFTER-LAST-COMPLETE-BYTES-ORIGIN.records  a range of records
//
// The names carry enough metadata that a listing alone shows which records and snapshots the
// archive holds. Indexes are zero-padded so that names sort in log order. A parser accepts a name
// only if formatting the result reproduces it exactly, which is why the errors from Sscanf are
// ignored.

const (
	functionsDir = "functions"
	setupDir     = "setup"
	requestsDir  = "requests"
	progressDir  = "progress"
)

func partitionDir(partition int) string { return fmt.Sprintf("p%05d", partition) }

func parsePartitionDir(name string) (partition int, ok bool) {
	_, _ = fmt.Sscanf(name, "p%d", &partition) // validated by the round trip below
	return partition, partition >= 0 && partition < changelog.MaxPartitions && partitionDir(partition) == name
}

// A chapter is a directory of record objects, kept small enough to be listed in one request.
type chapter struct {
	start uint64 // its records begin after this index
	// startsAtBeginning is set if the chapter begins with the partition's first record, so that it
	// needs no base snapshot.
	startsAtBeginning bool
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

// origin is the part of a record or snapshot object's name that identifies where the data came
// from. It ensures that two processes never write the same object.
//
// A timeline is the ID of one branch of a log's history. It distinguishes different writes that
// have the same index, as happens after a rollback. Each server process chooses a timeline at
// startup, which also serves as the ID of that process.
type origin struct {
	timeline changelog.Timeline // timeline of the object's last index
	process  changelog.Timeline // the process that uploaded the object
}

func (o origin) String() string { return fmt.Sprintf("%v-%v", o.timeline, o.process) }

// object is the parsed name of an object that holds the records with indexes in (after, last].
type object struct {
	chapter     chapter
	after, last uint64
	// complete is a time in Unix milliseconds before which every acknowledged write has an index of
	// at most last. It is zero if unknown.
	complete int64
	bytes    int64
	origin
	events bool // contains a flush or a database swap
}

func (o object) String() string {
	ext := "records"
	if o.events {
		ext = "events"
	}
	return fmt.Sprintf("%020d-%020d-%d-%d-%v.%s", o.after, o.last, o.complete, o.bytes, o.origin, ext)
}

func (o object) path(partition int) string {
	return partitionDir(partition) + "/" + o.chapter.String() + "/" + o.String()
}

// beginsPartition reports whether the object contains the very first records of its partition.
func (o object) beginsPartition() bool {
	return o.chapter.startsAtBeginning && o.after == o.chapter.start
}

func parseObject(c chapter, name string) (o object, ok bool) {
	o = object{chapter: c, events: strings.HasSuffix(name, ".events")}
	_, _ = fmt.Sscanf(name, "%d-%d-%d-%d-%x-%x", &o.after, &o.last, &o.complete, &o.bytes, &o.timeline, &o.process)
	return o, o.String() == name && o.after <= o.last
}

// snapshotName is the parsed name of a base snapshot's data file.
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

// baseName is the parsed name of a base snapshot's descriptor. The zero value means that there is
// no base snapshot.
type baseName struct {
	file  snapshotName
	at    int64 // earliest time it can restore, in Unix ms
	bytes int64 // size of the snapshot file
}

func (b baseName) String() string {
	return fmt.Sprintf("%020d-%v-%d-%d.base", b.file.index, b.file.origin, b.at, b.bytes)
}

func parseBaseName(name string) (b baseName, ok bool) {
	_, _ = fmt.Sscanf(name, "%d-%x-%x-%d-%d", &b.file.index, &b.file.timeline, &b.file.process, &b.at, &b.bytes)
	return b, b.String() == name
}

// Base is the descriptor of a base snapshot in the archive.
type Base changelog.ArchivedSnapshot

func (b *Base) name() baseName { return baseName{snapshotOf(b.BaseSnapshot), b.At, b.Bytes} }

// Reaches reports whether the log position c is at or past need, both in its index and in the last
// cross-partition write that it has passed. Partitions are snapshotted independently, so a base
// snapshot may contain only one part of such a write. Base.Needs lists the positions that the other
// partitions must reach for the write to be complete.
func Reaches(c, need changelog.Cursor) bool {
	return c.Index >= need.Index && c.Passed.Compare(need.Passed) >= 0
}
