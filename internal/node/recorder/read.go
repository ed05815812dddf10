package recorder

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sort"

	"github.com/prakashpandey/vegadb/internal/changelog"
)

// This file reads a partition's change log back, one page of records at a time. A change log file
// is a sequence of blocks, each of which covers a range of log indexes. To avoid scanning a file
// from the start, every file has a sparse in-memory index of block offsets.

const (
	pageBytes = 256 << 10 // a page is completed once it reaches this size
	markBytes = 64 << 10  // approximate distance between marks
)

// mark is an entry in a file's sparse index. It holds the offset of the block whose first log index
// is after+1.
type mark struct {
	after  uint64
	offset int64
}

// addMark adds a mark for the newest known block. To keep the index sparse, it replaces the last
// mark if that mark is less than markBytes from its predecessor.
func (f *file) addMark(m mark) {
	if n := len(f.marks); n >= 2 && f.marks[n-1].offset-f.marks[n-2].offset < markBytes {
		f.marks = f.marks[:n-1]
	}
	f.marks = append(f.marks, m)
}

// locate returns the offset of the block that covers index after+1, which must be within the file.
// It scans forward from the nearest mark and adds marks along the way.
func (f *file) locate(in io.ReaderAt, after uint64) (int64, error) {
	if len(f.marks) == 0 {
		if err := changelog.CheckHeader(in, f.name.Partition); err != nil {
			return 0, err
		}
		f.addMark(mark{f.name.After, changelog.HeaderBytes})
	}
	// Start at the last mark that is not beyond after.
	offset := f.marks[sort.Search(len(f.marks), func(i int) bool { return f.marks[i].after > after })-1].offset
	for {
		head, err := changelog.ReadBlockHead(in, offset, f.size)
		if err != nil {
			return 0, err
		}
		if offset > f.marks[len(f.marks)-1].offset && head.After > f.name.After {
			f.addMark(mark{head.After, offset})
		}
		if head.Last > after {
			return offset, nil
		}
		offset = head.Next
	}
}

// Read returns a page of the records that follow the index after. A page holds about 256 KiB, or a
// single larger record. The corresponding entries may not be safe in the write-ahead log yet.
//
// If the change log does not extend beyond after, Page.Last equals after. Otherwise either
// Page.Last is greater than after or the error is a *changelog.GapError. atEnd is true if the page
// extends to the last entry recorded before the call.
//
// Large ops are not read into memory (see changelog.Record.Unread). search may be nil.
func (t *Track) Read(after uint64, search *changelog.Search) (page changelog.Page, atEnd bool, err error) {
	t.lockToFlush()
	defer t.io.Unlock()
	page = changelog.Page{After: after, Last: after}
	end := t.flush()
	if after >= end {
		return page, true, nil
	}
	if at := slices.IndexFunc(t.files, func(f *file) bool { return after < f.last }); at >= 0 {
		f := t.files[at]
		if err := t.readFile(f, &page, search); err != nil && page.Last == after {
			t.r.countGap(t.partition, fmt.Errorf("read %s: %w", t.r.path(f.name), err))
			// Stop advertising the rest of the file, and record later changes in a new one.
			if errors.Is(err, changelog.ErrCorrupt) && after < f.lastReadable() {
				f.firstCorrupt = max(after, f.name.After) + 1
				f.closed = true
			}
		}
	}
	if page.Last == after {
		return page, false, &changelog.GapError{Partition: t.partition, After: after}
	}
	return page, page.Last == end, nil
}

// readFile fills an empty page with blocks from f. It leaves the page empty if a change between
// page.After and the start of the file is missing. t.io must be held.
func (t *Track) readFile(f *file, page *changelog.Page, search *changelog.Search) (err error) {
	in, err := t.r.FS.Open(t.r.path(f.name))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, in.Close()) }()
	first, err := f.locate(in, max(page.After, f.name.After))
	for offset := first; err == nil && page.Last < f.last && offset-first < pageBytes; {
		var block changelog.Page
		if block, offset, err = search.ReadBlock(in, offset, f.size); err != nil {
			break
		}
		isFirst := page.Last == page.After
		switch {
		// An entry between page.After and this block changed data but was not recorded.
		case isFirst && block.Changed > page.After:
			return nil
		case isFirst:
			page.Passed = block.Passed
		case block.After != page.Last:
			return changelog.ErrCorrupt
		}
		// The first block may begin before the requested index, so drop its earlier records.
		block.Skip(page.Last)
		for i := range block.Records {
			// Large ops are read after this function has closed the file, so give them a reader
			// that reopens it.
			if r := &block.Records[i]; r.Unread != nil {
				_, start, length := r.Unread.Outer()
				r.Unread = io.NewSectionReader(fileReader{t, f}, start, length)
			}
		}
		page.Records = append(page.Records, block.Records...)
		page.Last = block.Last
	}
	return err
}

// fileReader is an io.ReaderAt that reopens the file for every read, because the track may rename
// or delete the file between reads.
type fileReader struct {
	track *Track
	file  *file
}

func (r fileReader) ReadAt(b []byte, offset int64) (int, error) {
	t := r.track
	t.io.Lock()
	defer t.io.Unlock()
	if !slices.Contains(t.files, r.file) {
		return 0, fs.ErrNotExist
	}
	in, err := t.r.FS.Open(t.r.path(r.file.name))
	if err != nil {
		return 0, err
	}
	n, err := in.ReadAt(b, offset)
	return n, cmp.Or(err, in.Close())
}

// Range is a gapless part of a change log that covers the indexes in (After, Last].
type Range struct{ After, Last uint64 }

// Ranges returns the index ranges that are available to Read, oldest first.
func (t *Track) Ranges() (ranges []Range) {
	t.lockToFlush()
	defer t.io.Unlock()
	t.flush()
	for _, f := range t.files {
		if n := len(ranges); n > 0 && ranges[n-1].Last == f.name.After {
			ranges[n-1].Last = f.lastReadable()
		} else {
			ranges = append(ranges, Range{f.name.After, f.lastReadable()})
		}
	}
	return ranges
}
