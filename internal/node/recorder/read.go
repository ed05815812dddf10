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

const (
	pageBytes = 256 << 10 // from which a page ends
	markBytes = 64 << 10  // between two marks
)

// mark is the offset of the block after an index.
type mark struct {
	after  uint64
	offset int64
}

// addMark notes the newest known block. It replaces the last mark if that is close to the one before it.
func (f *file) addMark(m mark) {
	if n := len(f.marks); n >= 2 && f.marks[n-1].offset-f.marks[n-2].offset < markBytes {
		f.marks = f.marks[:n-1]
	}
	f.marks = append(f.marks, m)
}

// locate returns the offset of the block with the index after+1, which is in the file.
func (f *file) locate(in io.ReaderAt, after uint64) (int64, error) {
	if len(f.marks) == 0 {
		if err := changelog.CheckHeader(in, f.name.Partition); err != nil {
			return 0, err
		}
		f.addMark(mark{f.name.After, changelog.HeaderBytes})
	}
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

// Read returns the next records after an index: about 256 KiB, or one larger record. They may not be safe in
// the log yet. If the change log ends at that index or before it, Page.Last is the index. Otherwise Page.Last is
// higher, or the error is a *changelog.GapError. atEnd is true if the page has all that was recorded before.
// Large ops stay in the file: see changelog.Record.Unread. search may be nil.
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
		}
	}
	if page.Last == after {
		return page, false, &changelog.GapError{Partition: t.partition, After: after}
	}
	return page, page.Last == end, nil
}

// readFile extends an empty page by blocks of a file, unless a change between the two is missing. t.io is held.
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
		case isFirst && block.Changed > page.After:
			return nil
		case isFirst:
			page.Passed = block.Passed
		case block.After != page.Last:
			return changelog.ErrDamaged
		}
		block.Skip(page.Last)
		for i := range block.Records {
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

// fileReader opens a file for each read, because the track may rename or delete it in between.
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

// Range is a part of a change log without a gap: the indexes above After, up to Last.
type Range struct{ After, Last uint64 }

// Ranges returns what Read can return, oldest first.
func (t *Track) Ranges() (ranges []Range) {
	t.lockToFlush()
	defer t.io.Unlock()
	t.flush()
	for _, f := range t.files {
		if n := len(ranges); n > 0 && ranges[n-1].Last == f.name.After {
			ranges[n-1].Last = f.last
		} else {
			ranges = append(ranges, Range{f.name.After, f.last})
		}
	}
	return ranges
}
