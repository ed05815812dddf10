package archive

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/prakashpandey/vegadb/internal/history"
	"github.com/prakashpandey/vegadb/internal/tools/backup"
)

const (
	objectBytes = 4 << 20 // of records, from which an object ends
	// A chapter ends at this weight. An object weighs its bytes, but at least minWeight, because each request
	// has a price and a delay. So a chapter has at most 1,024 objects.
	chapterWeight = 64 << 20
	minWeight     = 64 << 10
	// clockMargin allows for a split after the archive's beginning whose node has another time.
	clockMargin = time.Minute
)

// uploader archives one partition. One goroutine uses it.
type uploader struct {
	*session
	partition int

	resumed  bool      // the following fields are set
	cursor   uint64    // the archive has the records up to this index
	chapters []chapter // the last one gets the next object
	weight   int64     // of the last chapter; 0: it has no object yet
	bases    baseUploads
}

// round uploads all new records. It is done if the node no longer leads, and has uploaded what it has. The next
// leader may lack these records, because it may have begun with a snapshot.
func (u *uploader) round() (done bool, err error) {
	began, leads := u.node.Now(), u.leads(u.partition)
	if !u.resumed {
		if !leads {
			return true, nil
		}
		if err := u.resume(); err != nil {
			return false, err
		}
	}
	for atEnd := false; !atEnd; {
		atEnd, err = u.uploadNext()
		if _, gap := errors.AsType[*history.GapError](err); gap && !leads {
			return true, nil
		} else if gap {
			err = u.skipGap()
		}
		if err == nil {
			err = u.tendBases(leads)
		}
		if err != nil {
			return false, err
		}
	}
	u.advance(began)
	return !leads && !u.bases.busy(), u.bases.err
}

// advance notes that the archive has the records before a time. They count only if they have a base.
func (u *uploader) advance(since int64) {
	usable := !u.lacksBase()
	whole := usable && !u.isChildWithoutBase()
	u.update(u.partition, func(p *progress) {
		p.whole = whole
		if usable {
			p.since = since
		}
	})
}

// resume finds the end of the archive.
func (u *uploader) resume() error {
	stored, err := u.list(u.partition)
	if err != nil {
		return err
	}
	var objects []object
	for len(stored.chapters) > 0 { // a folder may stay without objects
		objects, err = u.listChapter(u.partition, stored.chapters[len(stored.chapters)-1])
		if err != nil {
			return err
		}
		if len(objects) > 0 {
			break
		}
		stored.chapters = stored.chapters[:len(stored.chapters)-1]
	}
	end, err := u.node.HistoryEnd(u.ctx, u.partition)
	if err != nil {
		return err
	}
	u.chapters = stored.chapters
	if n := len(stored.bases); n > 0 {
		u.bases.newest = stored.bases[n-1]
	}
	base := u.bases.newest.file.index
	switch {
	case len(objects) > 0 && newest(objects).last >= base:
		err = u.continueAfter(objects, end)
	case base > end:
		err = u.errOtherHistory()
	case base > 0:
		u.begin(chapter{base, continued})
	default:
		err = u.beginArchive(end)
	}
	u.resumed = err == nil
	return err
}

func (u *uploader) errOtherHistory() error {
	return fmt.Errorf("%s has writes to partition %d that its log has lost, by a repair, a power cut or "+
		"an old copy of the data: set archive to a new place", u.root, u.partition)
}

// continueAfter continues the chapter with these objects, unless its last record differs from the node's.
func (u *uploader) continueAfter(objects []object, end uint64) error {
	last := newest(objects)
	if last.last > end {
		return u.errOtherHistory()
	}
	stored, err := u.getPage(u.partition, last)
	if errors.Is(err, backup.ErrDamaged) {
		u.o.Logger.Warn("the archive gets a new base", "cause", err)
		u.begin(chapter{last.last, first})
		return nil
	}
	if err != nil {
		return err
	}
	for i := len(objects) - 1; len(stored.Records) == 0 && i >= max(len(objects)-atOnce, 0); i-- {
		stored, _ = u.getPage(u.partition, objects[i]) // after an error, an older one serves
	}
	if n := len(stored.Records); n > 0 {
		want := &stored.Records[n-1]
		local, _, err := u.node.ReadHistory(u.partition, want.Index-1)
		same := len(local.Records) > 0 && local.Records[0].Index == want.Index && local.Records[0].Time == want.Time
		if err == nil && !same { // after a gap, nothing can be compared
			return u.errOtherHistory()
		}
	}
	u.cursor, u.weight = last.last, 0
	for _, o := range objects {
		u.weight += max(o.bytes, minWeight)
	}
	return nil
}

// spans returns the node's history of the partition, oldest first.
func (u *uploader) spans() ([]history.Span, error) {
	local, err := u.node.HistoryInventory()
	spans := slices.DeleteFunc(slices.Clone(local.Spans), func(s history.Span) bool { return s.Partition != u.partition })
	slices.SortFunc(spans, func(a, b history.Span) int { return cmp.Compare(a.After, b.After) })
	return spans, err
}

// beginArchive chooses the first index of a partition. Records from before the archive are left out. But those of
// a later split are needed: they continue the records of the parent until the new partition has a base.
func (u *uploader) beginArchive(end uint64) error {
	spans, err := u.spans()
	if err != nil {
		return err
	}
	root, begun := u.partition < u.marker.Partitions, u.marker.Begun
	if !root {
		begun = begun.Add(-clockMargin)
	}
	start := chapter{end, first}
	if n := len(spans); n > 0 {
		span := spans[n-1]
		page, _, err := u.node.ReadHistory(u.partition, span.After)
		old := len(page.Records) > 0 && page.Records[0].Time < begun.UnixMilli()
		if err == nil && !old {
			start.start = span.After
		}
		if start.start == span.After && span.Since == 0 && (span.After == 0) == root {
			start.kind = born
		}
	}
	u.begin(start)
	return nil
}

// skipGap continues with the next records that the node has.
func (u *uploader) skipGap() error {
	next, err := u.node.HistoryEnd(u.ctx, u.partition)
	if err != nil {
		return err
	}
	spans, err := u.spans()
	if err != nil {
		return err
	}
	if at := slices.IndexFunc(spans, func(s history.Span) bool { return s.After > u.cursor }); at >= 0 {
		next = spans[at].After
	}
	if next <= u.cursor {
		return &history.GapError{Partition: u.partition, After: u.cursor}
	}
	u.o.Logger.Warn("this node lacks records for the archive: it has a gap, unless an earlier leader uploads them",
		"partition", u.partition, "after", u.cursor, "up_to", next)
	u.count(Counts{Gaps: 1})
	u.begin(chapter{next, first})
	u.advance(u.node.Now())
	return nil
}

// begin lets the next object begin a chapter.
func (u *uploader) begin(c chapter) {
	u.chapters = append(u.chapters, c)
	u.cursor, u.weight = c.start, 0
}

// buffers are the memory of one upload.
type buffers struct{ page, block []byte }

// uploadNext uploads one object, if there is anything new. atEnd is true if no more records were there.
func (u *uploader) uploadNext() (atEnd bool, err error) {
	if err := u.take(u.turns); err != nil {
		return false, err
	}
	defer func() { <-u.turns }()
	b := u.buffers.Get().(*buffers)
	defer func() {
		if cap(b.page) <= 2*objectBytes {
			u.buffers.Put(b)
		}
	}()
	if u.weight >= chapterWeight {
		u.begin(chapter{u.cursor, continued})
	}
	o := object{chapter: u.chapters[len(u.chapters)-1], after: u.cursor, last: u.cursor, holder: u.node.Holder()}
	page, atEnd, err := u.collect(&o, b)
	// Even without records, the first object shows that the archive has the partition.
	if err != nil || o.last == o.after && (u.weight > 0 || o.chapter.kind == continued) {
		return atEnd, err
	}
	if err := u.node.SyncHistory(u.ctx, u.partition); err != nil {
		return false, err
	}
	b.block = s2.Encode(b.block[:cap(b.block)], page)
	o.bytes = int64(len(b.block) + checksumBytes)
	if err := u.put(o.path(u.partition), b.block); err != nil {
		return false, err
	}
	u.count(Counts{Bytes: uint64(o.bytes)})
	u.cursor = o.last
	u.weight += max(o.bytes, minWeight)
	if !atEnd {
		u.advance(o.time)
	}
	return atEnd, nil
}

// collect extends an object by the next records, and returns them as an encoded page in b.
func (u *uploader) collect(o *object, b *buffers) (encoded []byte, atEnd bool, err error) {
	const room = 3 * binary.MaxVarintLen64 // for the beginning of the page, which is known last
	b.page = append(b.page[:0], make([]byte, room)...)
	for !atEnd && len(b.page) < objectBytes {
		var page history.Page
		page, atEnd, err = u.node.ReadHistory(u.partition, o.last)
		if err != nil && o.last == o.after {
			return nil, false, err
		}
		if err != nil { // the next object meets it
			break
		}
		if len(page.Records) > 0 && o.time == 0 { // the lag is known better now, after a failover
			u.update(u.partition, func(p *progress) { p.since = min(p.since, page.Records[0].Time) })
		}
		for i := range page.Records {
			r := &page.Records[i]
			b.page = r.Append(b.page)
			o.time = r.Time
			o.events = o.events || r.IsEvent()
		}
		o.last = page.Last
	}
	o.time = cmp.Or(o.time, u.node.Now())
	head := (&history.Page{After: o.after, Last: o.last}).Append(nil)
	encoded = b.page[room-len(head):]
	copy(encoded, head)
	return encoded, atEnd, nil
}
