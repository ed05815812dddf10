package archive

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/compression"
	"github.com/prakashpandey/vegadb/internal/changelog"
	"github.com/prakashpandey/vegadb/internal/recovery/backup"
)

const (
	objectBytes = 4 << 20 // target size of a record object
	// chapterObjects is the number of objects after which a new chapter is started. S3 lists 1,000
	// names per request, so a whole chapter fits in one listing even if some uploads overlapped.
	chapterObjects = 900
	// maxChapters is the number of chapters since the last base snapshot that triggers a new base
	// snapshot.
	maxChapters = 8
	// clockMargin allows for clock skew when deciding whether a split happened after the archive
	// was started.
	clockMargin = time.Minute
)

// An uploader archives the change log of one partition. It is used by a single goroutine.
//
// About once a second, runOnce uploads the new records as objects, each of which covers an index
// range (after, last]. The objects are grouped into directories called chapters. The uploader also
// maintains the partition's newest restore point, which consists of a base snapshot and all later
// records. It periodically checks that these objects still exist, and uploads a new base snapshot
// if records have been lost.
//
// After a rollback, or if the cluster was cloned, the archive can hold different records for the
// same index. Each object's name therefore includes its timeline, the ID of a branch of the log's
// history, and the uploader ignores objects that are not on its own node's timeline.
type uploader struct {
	*session
	partition int

	end     head // end of the node's log when this pass began
	resumed bool // the fields below have been initialized
	// The archive contains every record in the range (from, cursor]. If startsAtBeginning is set,
	// the partition has no records before that range.
	from, cursor      uint64
	startsAtBeginning bool
	// complete is a time, in Unix milliseconds, before which every acknowledged write has an index
	// of at most cursor.
	complete int64
	// chapters lists the chapters of the newest restore point. New objects are added to the last
	// one.
	chapters  []chapter
	objects   int // number of objects in the last chapter
	checkedAt time.Time
	bases     baseUploads
}

// runOnce makes one pass, in which it uploads all new records. It returns done only when the node
// is no longer the leader and has uploaded everything in its log. A former leader finishes its
// uploads because the new leader may have been initialized from a snapshot and may not have those
// records.
func (u *uploader) runOnce() (done bool, err error) {
	began := u.node.Now()
	leads := u.leads(u.partition)
	single := !u.node.Clustered()
	end, confirmed, err := u.changeLogEnd(u.partition)
	// Only a confirmed leader can determine where to resume. confirmed means that end is known to
	// include every write that was acknowledged before the call.
	mayUpload := u.resumed || (leads && confirmed)
	if err != nil || !mayUpload {
		return !leads, err
	}
	u.end = head{end.Index, end.Timelines, u.complete, single}
	// The log's end was confirmed after this pass began, so it covers every write that was
	// acknowledged before then.
	if confirmed {
		u.end.Complete = began
	}
	if !u.resumed {
		if err := u.resume(); err != nil {
			return false, err
		}
	}
	for atEnd := false; !atEnd; {
		atEnd, err = u.uploadNext()
		if _, gap := errors.AsType[*changelog.GapError](err); gap {
			if !leads {
				return true, nil
			}
			err = u.skipGap()
		}
		if err == nil {
			err = u.advanceBaseUpload(leads)
		}
		if err != nil {
			return false, err
		}
	}
	if leads && !u.needsBase() && time.Since(u.checkedAt) >= checkEvery {
		if err := u.check(); err != nil {
			return false, err
		}
	}
	return !leads && !u.bases.busy(), cmp.Or(u.advance(), u.bases.err)
}

// advance records, for the status and the next report, that everything up to the end of this pass
// has been archived.
func (u *uploader) advance() error {
	if u.cursor < u.end.Index {
		return nil
	}
	if err := u.node.AwaitDurable(u.ctx, u.partition); err != nil {
		return err
	}
	u.complete = u.end.Complete
	u.update(u.partition, func(j *job) {
		// Never move the head backward. A replica that has moved to another node no longer has a
		// log here.
		if u.end.Index >= u.heads[u.partition].Index {
			u.heads[u.partition] = u.end
		}
		if !u.needsBase() {
			j.pending = u.complete
			j.problem = ""
			j.complete = j.reported && !u.isChildWithoutBase()
		}
	})
	return nil
}

// resume determines where to continue uploading, by finding the end of the newest restore point on
// the node's timeline.
func (u *uploader) resume() error {
	stored, err := u.list(u.partition, u.end)
	if err != nil {
		return err
	}
	if n := len(stored.bases); n > 0 {
		u.bases.newest = stored.bases[n-1]
	}
	base := u.bases.newest.file.index
	var objects []object
	u.chapters = nil
	for _, c := range slices.Backward(stored.chapters) {
		listed, err := u.listChapter(u.partition, u.end, c)
		if err != nil {
			return err
		}
		// The chapter may belong to another timeline.
		if len(listed) == 0 {
			continue
		}
		if u.chapters == nil {
			u.objects = len(listed)
		}
		objects = append(objects, listed...)
		u.chapters = slices.Insert(u.chapters, 0, c)
		// Stop at the chapter that reaches back to the base snapshot. Also stop beyond maxChapters,
		// since a new base snapshot is then due anyway.
		if (c.start <= base && base > 0) || len(u.chapters) > maxChapters {
			break
		}
	}
	objects = removeRedundant(objects)
	// Continue after the last record object, or after the base snapshot if that is newer. If there
	// is neither, the partition has not been archived yet.
	switch n := len(objects); {
	case n > 0 && objects[n-1].last >= base:
		u.cursor = objects[n-1].last
		u.from, u.startsAtBeginning = contiguousFrom(objects, u.cursor)
		u.markIncomplete()
	case base > 0:
		u.restart(chapter{start: base})
	default:
		err = u.beginArchive()
	}
	u.resumed = err == nil
	return err
}

// contiguousFrom returns the lowest index from such that objects cover every record in (from,
// last], and reports whether that range starts at the beginning of the partition. For example, for
// the objects (0, 4], (6, 8] and (7, 9] and last = 9, it returns 6, because records 5 and 6 are
// missing. The objects must have been passed through removeRedundant.
func contiguousFrom(objects []object, last uint64) (from uint64, startsAtBeginning bool) {
	from = last
	for _, o := range slices.Backward(objects) {
		if o.after <= from && from <= o.last {
			from = o.after
			startsAtBeginning = o.beginsPartition()
		}
	}
	return from, startsAtBeginning
}

// check verifies that every object of the newest restore point can still be read. If one is missing
// or in cold storage, check returns an error and resets the uploader so that the next pass starts a
// new base snapshot.
func (u *uploader) check() error {
	if err := u.acquire(u.recordSemaphore); err != nil {
		return err
	}
	defer func() { <-u.recordSemaphore }()
	began := time.Now()
	base := u.bases.newest
	readable := store{root: u.root, readableOnly: true}
	objects, err := readable.listChapters(u.ctx, u.partition, u.end, u.chapters)
	if err != nil {
		return err
	}
	from, intact := contiguousFrom(objects, u.cursor)
	if base.at != 0 {
		intact, err = u.checkBase(base)
		intact = intact && from <= base.file.index
	}
	if err != nil {
		return err
	}
	u.checkedAt = began
	u.bases.weight = 0
	for _, o := range objects {
		if o.last > base.file.index {
			u.bases.weight += max(o.bytes, minWeight)
		}
	}
	if intact {
		return nil
	}
	u.gaps.Add(1)
	u.bases.newest = baseName{}
	u.restart(chapter{start: u.cursor})
	return fmt.Errorf("partition %d has lost an object, or a lifecycle rule has moved one to cold storage, "+
		"so a new base snapshot will be uploaded", u.partition)
}

// checkBase reports whether both the data file and the descriptor of a base snapshot can be read.
// If the data file is missing or truncated, it deletes the descriptor. If the file is in cold
// storage, the descriptor stays, because the operator can bring the file back.
func (u *uploader) checkBase(base baseName) (bool, error) {
	descriptor := basePath(u.partition, base)
	size, err := u.size(basePath(u.partition, base.file))
	if errors.Is(err, backup.ErrCold) {
		return false, nil
	}
	if ignoreLost(err) != nil {
		return false, err
	}
	if size < base.bytes {
		return false, u.remove(descriptor)
	}
	return u.has(descriptor, checksumBytes)
}

// spans returns the contiguous ranges of the partition's change log that the node holds, oldest
// first.
func (u *uploader) spans() ([]changelog.Span, error) {
	local, err := u.node.Inventory()
	spans := slices.DeleteFunc(slices.Clone(local.Spans), func(s changelog.Span) bool { return s.Partition != u.partition })
	slices.SortFunc(spans, func(a, b changelog.Span) int { return cmp.Compare(a.After, b.After) })
	return spans, err
}

// beginArchive chooses the index at which to start archiving a partition that has no objects yet.
// Records that predate the archive are skipped. A partition that was split off later, however, must
// be archived from its first record, because a restore rebuilds it from its parent's data and those
// records until it has a base snapshot of its own.
func (u *uploader) beginArchive() error {
	spans, err := u.spans()
	if err != nil {
		return err
	}
	root := u.partition < u.marker.Partitions
	begun := u.marker.Begun
	if !root {
		begun = begun.Add(-clockMargin)
	}
	start := chapter{start: u.end.Index}
	if n := len(spans); n > 0 {
		span := spans[n-1]
		page, _, err := u.node.ReadPage(u.partition, span.After)
		old := len(page.Records) > 0 && page.Records[0].Time < begun.UnixMilli()
		if err == nil && !old {
			start.start = span.After
		}
		// A root partition (one that the cluster was created with) starts at index 0, whereas a
		// child starts at the index of the split that created it. Since is zero if the span reaches
		// back to the partition's creation.
		spanStartsPartition := span.Since == 0 && (span.After == 0) == root
		start.startsAtBeginning = start.start == span.After && spanStartsPartition
	}
	u.restart(start)
	return nil
}

// skipGap moves the cursor past records that the node no longer holds, which leaves a gap in the
// archive.
func (u *uploader) skipGap() error {
	next := u.end.Index
	spans, err := u.spans()
	if err != nil {
		return err
	}
	if i := slices.IndexFunc(spans, func(s changelog.Span) bool { return s.After > u.cursor }); i >= 0 {
		next = spans[i].After
	}
	if next <= u.cursor {
		return &changelog.GapError{Partition: u.partition, After: u.cursor}
	}
	u.o.Logger.Warn("this node is missing records that the archive needs; the archive will have a gap "+
		"unless a previous leader uploads them",
		"partition", u.partition, "after", u.cursor, "up_to", next)
	u.gaps.Add(1)
	u.restart(chapter{start: next})
	return nil
}

// restart starts a new run of records with the chapter c, which does not depend on any earlier
// records.
func (u *uploader) restart(c chapter) {
	c.startsAtBeginning = c.startsAtBeginning || c.start == 0
	u.chapters = []chapter{c}
	u.objects = 0
	u.from = c.start
	u.startsAtBeginning = c.startsAtBeginning
	u.cursor = c.start
	u.markIncomplete()
}

// markIncomplete makes the status report that the partition's latest state cannot be restored. A
// later call to advance clears that status.
func (u *uploader) markIncomplete() {
	u.update(u.partition, func(j *job) {
		j.complete = false
		j.pending = 0
		if u.needsBase() {
			j.problem = fmt.Sprintf(
				"partition %d has no base snapshot for its newest records; one is being uploaded", u.partition)
		}
	})
}

// buffers holds the reusable memory for one upload: the encoded page and its compressed form.
type buffers struct{ page, block []byte }

// uploadNext uploads the next object, if there are new records. It returns atEnd when the current
// pass has nothing more to upload.
func (u *uploader) uploadNext() (atEnd bool, err error) {
	if err := u.acquire(u.recordSemaphore); err != nil {
		return false, err
	}
	defer func() { <-u.recordSemaphore }()
	b := u.buffers.Get().(*buffers)
	defer func() {
		// Do not keep an oversized buffer in the pool.
		if cap(b.page) <= 2*objectBytes {
			u.buffers.Put(b)
		}
	}()
	if u.objects >= chapterObjects {
		u.chapters = append(u.chapters, chapter{start: u.cursor})
		u.objects = 0
	}
	o := object{chapter: u.chapters[len(u.chapters)-1], after: u.cursor, last: u.cursor, complete: u.complete}
	o.origin = origin{u.end.Lineage.At(o.last), u.process}
	unread, atEnd, err := u.collect(&o, b)
	// Upload the partition's first object even if it has no records, because it proves that the
	// archive starts at the beginning of the partition.
	showsBeginning := u.objects == 0 && o.chapter.startsAtBeginning
	if err != nil || (o.last == o.after && !showsBeginning) {
		return atEnd, err
	}
	if o.last >= u.end.Index {
		o.complete = u.end.Complete
		atEnd = true
	}
	if err := u.node.AwaitDurable(u.ctx, u.partition); err != nil {
		return false, err
	}
	if unread != nil {
		err = u.putLarge(&o, b.page, unread)
	} else {
		b.block = compression.EncodeBlock(b.block, b.page)
		o.bytes = int64(len(b.block) + checksumBytes)
		err = u.put(o.path(u.partition), b.block)
	}
	if err != nil {
		return false, err
	}
	u.uploaded.Add(uint64(o.bytes))
	u.cursor = o.last
	u.objects++
	return atEnd, nil
}

// collect reads the next records from the change log, encodes them into b.page, and extends o to
// cover them. A large record always ends the object. Its ops are not loaded into memory but
// returned as unread, and the caller must upload them after b.page.
func (u *uploader) collect(o *object, b *buffers) (unread *io.SectionReader, atEnd bool, err error) {
	start := changelog.Page{After: o.after}
	b.page = b.page[:0]
	for !atEnd && unread == nil && len(b.page) < objectBytes {
		var page changelog.Page
		page, atEnd, err = u.node.ReadPage(u.partition, o.last)
		if err != nil && o.last == o.after {
			return nil, false, err
		}
		// End the object early in two cases. After a read error, the next object will hit the same
		// error and report it. And a page that sets Passed, the ID of the last cross-partition
		// write before its first record, must start a new object, because an object stores that ID
		// only once, in its header.
		passes := page.Passed != changelog.BatchID{}
		if err != nil || (passes && len(b.page) > 0) {
			atEnd = false
			break
		}
		start.Passed = cmp.Or(page.Passed, start.Passed)
		// After a failover, the oldest unarchived record gives a better estimate of the lag.
		if len(page.Records) > 0 && u.complete == 0 {
			u.update(u.partition, func(j *job) { j.since = min(j.since, page.Records[0].Time) })
		}
		for i := range page.Records {
			r := &page.Records[i]
			o.events = o.events || r.IsEvent()
			if r.Unread != nil {
				unread = r.Unread
				b.page = r.AppendHead(b.page, int(unread.Size()))
				page.Last = r.Index
				page.Timelines = slices.DeleteFunc(slices.Clone(page.Timelines),
					func(branch changelog.Branch) bool { return branch.From > r.Index })
				atEnd = false
				break
			}
			b.page = r.Append(b.page)
		}
		for _, branch := range page.Timelines {
			start.Timelines = start.Timelines.With(branch)
		}
		o.last = page.Last
		o.timeline = cmp.Or(page.Timelines.At(page.Last), o.timeline)
	}
	start.Last = o.last
	b.page = slices.Insert(b.page, 0, start.Append(nil)...)
	return unread, atEnd, nil
}
