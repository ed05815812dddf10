package changelog

import (
	"bufio"
	"bytes"
	"io"
)

// Search reads blocks for a reader that wants only a few of their records. It is much faster than ReadBlock, because it
// does not allocate memory for the other records. It is not safe for concurrent use.
//
// A record matches if it is an event or a split, or if its ops contain Text. The first and the last record of a block
// are always returned, so that the reader learns which period the block covers. They lose their ops unless they match.
type Search struct {
	Text []byte // if it is empty, only events and splits match

	block []byte // reused for each block
}

// ReadBlock is like ReadBlockLazily, but leaves out the records that do not match. A nil Search returns all records.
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
	if s.block, err = h.readPage(r, offset, s.block); err != nil {
		return p, 0, err
	}
	hasText := s.isIn(s.block) // one search of the block is faster than one for each record
	d := decoderOf(s.block)
	p = d.pageHead()
	for len(d.Unread) > 0 {
		if len(p.Records) > 0 && !hasText {
			d.skipPlainRecords()
		}
		record := d.record()
		switch {
		case record.IsEvent() || record.Split.At != 0 || (hasText && s.isIn(record.Ops)):
			record.Ops = bytes.Clone(record.Ops)
			p.Records = append(p.Records, record)
		case len(p.Records) == 0 || len(d.Unread) == 0:
			record.Ops = nil
			p.Records = append(p.Records, record)
		}
	}
	if d.Failed {
		return Page{}, 0, ErrDamaged
	}
	return p, h.Next, nil
}

// skipPlainRecords skips the records that have no optional fields, but never the last record.
func (d *decoder) skipPlainRecords() {
	for ahead := *d; ahead.Byte() == 0; *d = ahead {
		ahead.Number() // the index
		ahead.Number() // the time
		ahead.Bytes()
		if len(ahead.Unread) == 0 {
			return
		}
	}
}

// readLargeBlock is ReadBlock for a block that must not be read into memory. Such a block has a single record.
func (s *Search) readLargeBlock(r io.ReaderAt, offset, size int64) (p Page, next int64, err error) {
	p, next, err = ReadBlockLazily(r, offset, size)
	for i := 0; i < len(p.Records) && err == nil; i++ {
		record := &p.Records[i]
		matches := record.IsEvent() || s.isIn(record.Ops)
		if !matches && record.Unread != nil && len(s.Text) > 0 {
			matches, err = s.isInStream(record.Unread)
		}
		if !matches {
			record.Ops = nil
			record.Unread = nil
		}
	}
	return p, next, err
}

func (s *Search) isIn(ops []byte) bool { return len(s.Text) > 0 && bytes.Contains(ops, s.Text) }

// isInStream searches large ops in chunks, which overlap by the length of the text.
func (s *Search) isInStream(ops *io.SectionReader) (bool, error) {
	const chunkBytes = 256 << 10
	in := bufio.NewReaderSize(io.NewSectionReader(ops, 0, ops.Size()), chunkBytes+len(s.Text))
	for {
		chunk, err := in.Peek(in.Size())
		switch {
		case s.isIn(chunk):
			return true, nil
		case err == io.EOF:
			return false, nil
		case err != nil:
			return false, err
		}
		_, _ = in.Discard(chunkBytes) // cannot fail: these bytes are buffered
	}
}
