package wal

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// A walk is the result of a read-only pass over a log on disk. Open, Check and Repair all start
// with a walk, so they agree on where the log ends.
//
// The log is a series of numbered batches, each ending in a commit record. The walk reads batches
// until it finds one that is invalid or out of sequence, and must then decide whether a crash
// interrupted that write or durable data was corrupted.
//
// Let E be the number of the batch that should follow the last readable batch. The walk searches
// all remaining bytes for valid commit records, each of which names the newest batch that was
// durable when it was written. If any of them names E or a later batch, then batch E was once
// durable and the log is corrupt. Otherwise batch E was never acknowledged as durable, and the log
// ends just before it.
type walk struct {
	fs  vfs.FS
	dir string
	r   reader

	kept       []*diskSegment // segments up to and including the one where the log ends
	later      []*diskSegment // subsequent segments that have a valid header
	unread     []string       // base names of the first unreadable segment and its successors
	leftover   []string       // base names of leftover temporary files
	next       uint64         // E, the number of the next batch
	marked     bool           // whether the last batch is a sync mark (an empty batch)
	synced     uint64         // newest batch confirmed durable by a readable batch
	corruption *CorruptError  // nil if the needed part of the log is intact

	skipped   []uint64      // the oldest segments, if they are not replayed; see skipRedundant
	redundant *CorruptError // corruption in a segment that recovery does not need, or nil
}

// A diskSegment describes a segment file as the walk found it.
type diskSegment struct {
	header
	name     string // path
	size     int64  // file size
	end      int64  // offset just past the last usable batch
	batches  uint64
	records  uint64
	firstSeq uint64 // 0 if there is no usable batch
	lastSeq  uint64
	indexes  indexRanges
	rest     remainder // bytes after end; set for the segments in afterEnd
}

// walkLog reads the log in o.Dir and calls visit for each record, in order. It returns an error if
// visit fails, the disk cannot be read, or the format version is unknown. Corruption is not
// returned as an error, but recorded in the walk.
func walkLog(o Options, visit func(Record) error) (*walk, error) {
	w := &walk{fs: o.FS, dir: o.Dir, next: 1, r: reader{reserve: o.ReserveMemory}}
	numbers, err := w.list()
	if err != nil {
		return nil, err
	}
	if err := w.readAll(w.skipRedundant(numbers, o.Extent.First), visit); err != nil {
		return nil, err
	}
	if err := w.scanRemainders(); err != nil {
		return nil, err
	}
	w.classifyEnd()
	w.checkExtent(o.Extent)
	return w, nil
}

// list returns the segment numbers in ascending order, and records any leftover temporary files.
func (w *walk) list() ([]uint64, error) {
	names, err := w.fs.List(w.dir)
	if err != nil {
		return nil, fmt.Errorf("list log: %w", err)
	}
	var numbers []uint64
	for _, base := range names {
		if n, ok := segmentNumber(base); ok {
			numbers = append(numbers, n)
		} else if strings.HasSuffix(base, segmentSuffix+tmpSuffix) {
			w.leftover = append(w.leftover, base)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

// readAll reads the segments in order and divides them into w.kept, w.later and w.unread.
func (w *walk) readAll(numbers []uint64, visit func(Record) error) error {
	ended := false
	for i, number := range numbers {
		if i > 0 && number != numbers[i-1]+1 {
			w.recordMissing(numbers[i-1]+1, numbers[i:])
			return nil
		}
		s, err := w.readSegment(number, ended, visit)
		if corruption, ok := errors.AsType[*CorruptError](err); ok {
			w.skip(numbers[i:])
			inUse := func(n uint64) bool { return !w.isUnused(n) }
			if i == 0 || slices.ContainsFunc(numbers[i:], inUse) {
				w.corruption = corruption
				return nil
			}
			w.redundant = cmp.Or(w.redundant, corruption)
			return nil
		}
		if err != nil {
			return err
		}
		// If a segment does not start with the expected batch, the log ended in the previous one.
		if i > 0 && s.firstSeq == 0 {
			ended = true
		}
		if ended {
			w.later = append(w.later, s)
		} else {
			w.kept = append(w.kept, s)
		}
	}
	return nil
}

// recordMissing records as corruption that a segment is absent although later segments exist. A
// crash cannot cause this, because segments are created and removed in order, and each step is made
// durable before the next.
func (w *walk) recordMissing(number uint64, after []uint64) {
	w.corruption = &CorruptError{
		File:   segmentName(w.dir, number),
		Reason: fmt.Sprintf("the segment is missing, although segment %d exists", after[0]),
	}
	w.skip(after)
}

// skip adds the given segments to w.unread.
func (w *walk) skip(numbers []uint64) {
	for _, n := range numbers {
		w.unread = append(w.unread, filepath.Base(segmentName(w.dir, n)))
	}
}

// readSegment reads the header of a segment and, unless the log has already ended, its batches.
func (w *walk) readSegment(number uint64, ended bool, visit func(Record) error) (*diskSegment, error) {
	s := &diskSegment{name: segmentName(w.dir, number), end: headerBytes}
	f, err := w.fs.Open(s.name)
	if err != nil {
		return nil, fmt.Errorf("open log segment: %w", err)
	}
	defer f.Close()
	s.size, err = f.Size()
	if err != nil {
		return nil, fmt.Errorf("open log segment: %w", err)
	}
	w.r.reset(f, s.size)
	block, err := w.r.view(0, 0, headerBytes)
	if err != nil {
		return nil, fmt.Errorf("read log segment %s: %w", s.name, err)
	}
	s.header, err = decodeHeader(block, s.name, number)
	if err != nil {
		return nil, err
	}
	if ended {
		return s, nil
	}
	return s, w.readBatches(s, visit)
}

// readBatches replays the batches of s, stopping at the first one that is invalid or out of
// sequence. It advances s.end and w.next past each batch that it accepts.
func (w *walk) readBatches(s *diskSegment, visit func(Record) error) error {
	for {
		b, c, err := w.r.batchAt(s.identity, s.end)
		if err != nil {
			return fmt.Errorf("read log segment %s at offset %d: %w", s.name, s.end, err)
		}
		// If earlier segments have been truncated, the log's first batch can have any number.
		afterTruncation := len(w.kept) == 0 && s.batches == 0 && s.number > 1
		if b == nil || (c.seq != w.next && !afterTruncation) {
			return nil
		}
		if err := s.add(b[:c.bytes], c.seq, visit); err != nil {
			return err
		}
		if s.batches == 0 {
			s.firstSeq = c.seq
		}
		s.batches++
		s.lastSeq = c.seq
		s.end += int64(len(b))
		s.indexes.end = s.end
		w.next = c.seq + 1
		w.synced = c.synced
		w.marked = c.bytes == 0
	}
}

// add calls visit for each record of a verified batch and adds the record to the segment's indexes.
func (s *diskSegment) add(records []byte, seq uint64, visit func(Record) error) error {
	s.indexes.end = s.end
	for len(records) > 0 {
		r, size := decodeRecord(records)
		if err := visit(r); err != nil {
			return fmt.Errorf("replay log segment %s, batch at offset %d, group %d, index %d: %w",
				s.name, s.end, r.Group, r.Index, err)
		}
		s.indexes.add(r.Group, r.Index, seq)
		s.records++
		records = records[size:]
	}
	return nil
}

// last returns the segment in which the log ends. w.kept must not be empty.
func (w *walk) last() *diskSegment { return w.kept[len(w.kept)-1] }

// afterEnd returns the segment in which the log ends, followed by all later segments.
func (w *walk) afterEnd() []*diskSegment {
	return slices.Concat(w.kept[max(0, len(w.kept)-1):], w.later)
}

// scanRemainders searches everything after the end of the log for non-zero bytes and valid batches.
func (w *walk) scanRemainders() error {
	for _, s := range w.afterEnd() {
		f, err := w.fs.Open(s.name)
		if err != nil {
			return fmt.Errorf("open log segment: %w", err)
		}
		w.r.reset(f, s.size)
		s.rest, err = w.r.remainderFrom(s.identity, s.end)
		f.Close()
		if err != nil {
			return fmt.Errorf("read log segment %s: %w", s.name, err)
		}
	}
	return nil
}

// classifyEnd decides whether the log ends because of corruption or because a crash interrupted a
// write. In the first case, it sets w.corruption.
func (w *walk) classifyEnd() {
	if w.corruption != nil || len(w.kept) == 0 {
		return
	}
	last := w.last()
	var confirmed uint64
	for _, s := range w.afterEnd() {
		confirmed = max(confirmed, s.rest.synced)
	}
	corruption := &CorruptError{File: last.name, Offset: last.end}
	if last.rest.dirtyFrom == last.rest.dirtyTo && len(w.later) > 0 {
		// The rest of this segment is empty, so the unreadable batch is at the start of the next
		// one.
		corruption.File = w.later[0].name
		corruption.Offset = headerBytes
	}
	switch {
	case confirmed >= w.next:
		corruption.Reason = fmt.Sprintf(
			"batch %d is invalid, but later commit records show that everything up to batch %d was durable",
			w.next, confirmed)
		w.corruption = corruption
	case w.kept[0].batches == 0 && w.kept[0].number > 1:
		// Truncation removes a segment only after the first batch of the next one is durable, so
		// this cannot be a torn write.
		corruption.File = w.kept[0].name
		corruption.Offset = headerBytes
		corruption.Reason = "the first batch of the oldest segment is invalid, but it was durable when the " +
			"previous segment was removed"
		w.corruption = corruption
	}
}

// unsyncedBatches returns the number of complete batches after the end of the log. They follow a
// missing batch and were never acknowledged as durable.
func (w *walk) unsyncedBatches() (n int) {
	for _, s := range w.afterEnd() {
		n += s.rest.batches
	}
	return n
}

// tornBytes returns the total size of the ranges after the end of the log that contain non-zero
// bytes.
func (w *walk) tornBytes() (n int64) {
	for _, s := range w.afterEnd() {
		n += s.rest.dirtyTo - s.rest.dirtyFrom
	}
	return n
}
