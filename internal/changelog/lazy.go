package changelog

import (
	"cmp"
	"hash/crc32"
	"io"
)

// A record can be as large as a whole transaction, and a full node has no memory for it. The functions in this file
// leave large ops where they are, and set Record.Unread.
const (
	// LargeOpsBytes is the size above which ops stay unread.
	LargeOpsBytes = 1 << 20
	// maxHeadBytes is more than the head of any page or record.
	maxHeadBytes = 256 << 10
)

// ReadBlockLazily is ReadBlock without reading large ops into memory. It verifies the checksum of the whole block.
func ReadBlockLazily(r io.ReaderAt, offset, size int64) (p Page, next int64, err error) {
	h, err := ReadBlockHead(r, offset, size)
	if err != nil || h.Next-offset <= LargeOpsBytes {
		return ReadBlock(r, offset, size)
	}
	start := offset + blockHeaderBytes
	checksum := crc32.New(castagnoli)
	if _, err := io.Copy(checksum, io.NewSectionReader(r, start, h.Next-start)); err != nil {
		return p, 0, err
	}
	if checksum.Sum32() != h.checksum {
		return p, 0, ErrDamaged
	}
	p, err = DecodePageLazily(r, start, h.Next)
	return p, h.Next, err
}

// DecodePageLazily is DecodePage for the bytes of r from start to end, without reading large ops.
func DecodePageLazily(r io.ReaderAt, start, end int64) (Page, error) {
	w := window{source: r, next: start, end: end}
	w.fill(maxHeadBytes)
	p := w.pageHead()
	previous := p.After
	for w.position() < end && !w.Failed {
		w.fill(maxHeadBytes)
		record := w.recordHead()
		length := w.Number()
		switch {
		case record.Index <= previous || length > uint64(end-w.position()):
			w.Fail()
		case length > LargeOpsBytes:
			record.Unread = io.NewSectionReader(r, w.position(), int64(length))
			w.next = w.position() + int64(length)
			w.Unread = nil
		default:
			if w.fill(int(length)) {
				record.Ops = w.Unread[:length:length]
				w.Unread = w.Unread[length:]
			}
		}
		previous = record.Index
		p.Records = append(p.Records, record)
	}
	if w.Failed || previous > p.Last {
		return Page{}, cmp.Or(w.err, ErrDamaged)
	}
	return p, nil
}

// window is a decoder for the part of a source that ends at next.
type window struct {
	decoder
	source    io.ReaderAt
	next, end int64
	err       error // of the source
}

func (w *window) position() int64 { return w.next - int64(len(w.Unread)) }

// fill makes the next n bytes available, or all up to the end. Earlier views stay valid.
func (w *window) fill(n int) (ok bool) {
	if len(w.Unread) < n && w.next < w.end && !w.Failed {
		from := w.position()
		w.next = min(from+int64(n)+2*maxHeadBytes, w.end)
		w.Unread = make([]byte, w.next-from)
		w.err = readAt(w.source, w.Unread, from)
		if w.err != nil {
			w.Fail()
		}
	}
	return !w.Failed
}
