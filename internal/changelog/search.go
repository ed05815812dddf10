package changelog

import (
	"bufio"
	"bytes"
	"io"
)

// Search scans a change log file for a reader that needs only a few of its records, such as the
// changes to one key. A file is a sequence of blocks, each of which holds many records. A record's
// ops are the encoded changes of one log entry.
//
// A record matches if its ops contain Text as a substring. It also matches if it is an event (a
// flush or swap of databases), which can change a key without naming it, or a partition split,
// which can move the key to another log. The first and last records of a block are always returned,
// so that the reader can tell which period the block covers, but their ops are removed unless they
// match.
//
// Search is much faster than ReadBlock because it does not allocate memory for the records that it
// skips. It is not safe for concurrent use.
type Search struct {
	Text []byte // if empty, only events and splits match

	block []byte // buffer that is reused for each block
}

// ReadBlock reads the block at offset in a file of the given size. It returns the selected records
// and the offset of the next block. Like ReadBlockLazily, it exposes large ops through
// Record.Unread instead of loading them. If s is nil, it returns all records.
func (s *Search) ReadBlock(r io.ReaderAt, offset, size int64) (p Page, next int64, err error) {
	if s == nil {
		return ReadBlockLazily(r, offset, size)
	}
	h, err := ReadBlockHead(r, offset, size)
	if err != nil {
		return p, 0, err
	}
	if h.Next-offset > LargeOpsBytes {
		return s.readLargeBlock(r, offset, size)
	}
	s.block, err = h.readPage(r, offset, s.block)
	if err != nil {
		return p, 0, err
	}
	// Searching the whole block once is faster than searching every record.
	hasText := s.matchesText(s.block)
	d := newDecoder(s.block)
	p = d.pageHead()
	for len(d.Unread) > 0 {
		if len(p.Records) > 0 && !hasText {
			d.skipPlainRecords()
		}
		record := d.record()
		switch {
		case record.IsEvent() || record.Split.At != 0 || (hasText && s.matchesText(record.Ops)):
			record.Ops = bytes.Clone(record.Ops)
			p.Records = append(p.Records, record)
		// The first or last record of the block is returned even though it does not match.
		case len(p.Records) == 0 || len(d.Unread) == 0:
			record.Ops = nil
			p.Records = append(p.Records, record)
		}
	}
	if d.Failed {
		return Page{}, 0, ErrCorrupt
	}
	return p, h.Next, nil
}

// skipPlainRecords skips the records that have no optional fields (a flags byte of zero), because
// they cannot be events or splits. It never skips the last record, which ReadBlock always returns.
func (d *decoder) skipPlainRecords() {
	// Decode each record on a copy of d, and advance d only if the record can be skipped.
	for ahead := *d; ahead.Byte() == 0; *d = ahead {
		ahead.Number() // the index
		ahead.Number() // the time
		ahead.Bytes()
		if len(ahead.Unread) == 0 {
			return
		}
	}
}

// readLargeBlock implements ReadBlock for a block that is too large to read into memory. Such a
// block contains a single record.
func (s *Search) readLargeBlock(r io.ReaderAt, offset, size int64) (p Page, next int64, err error) {
	p, next, err = ReadBlockLazily(r, offset, size)
	for i := 0; i < len(p.Records) && err == nil; i++ {
		record := &p.Records[i]
		matches := record.IsEvent() || s.matchesText(record.Ops)
		if !matches && record.Unread != nil && len(s.Text) > 0 {
			matches, err = s.streamMatchesText(record.Unread)
		}
		if !matches {
			record.Ops = nil
			record.Unread = nil
		}
	}
	return p, next, err
}

// matchesText reports whether ops contain s.Text. An empty text matches nothing.
func (s *Search) matchesText(ops []byte) bool { return len(s.Text) > 0 && bytes.Contains(ops, s.Text) }

// streamMatchesText reports whether large ops contain s.Text. It reads them in chunks that overlap
// by the length of the text, so that a match across a chunk boundary is not missed.
func (s *Search) streamMatchesText(ops *io.SectionReader) (bool, error) {
	const chunkBytes = 256 << 10
	in := bufio.NewReaderSize(io.NewSectionReader(ops, 0, ops.Size()), chunkBytes+len(s.Text))
	for {
		chunk, err := in.Peek(in.Size())
		switch {
		case s.matchesText(chunk):
			return true, nil
		case err == io.EOF:
			return false, nil
		case err != nil:
			return false, err
		}
		_, _ = in.Discard(chunkBytes) // cannot fail: these bytes are buffered
	}
}
