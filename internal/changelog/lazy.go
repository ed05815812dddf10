package changelog

import (
	"cmp"
	"hash/crc32"
	"io"
)

// A change log record consists of a small head (its index, time and flags) followed by its ops, the
// encoded changes. Records are grouped into pages, and a file stores each page as one checksummed
// block.
//
// The ops can be as large as an entire transaction, and a node that is at its memory limit cannot
// afford to load them. The functions in this file therefore decode only the head of a large record.
// They leave Record.Ops empty and set Record.Unread to a reader from which the caller can stream
// the ops.
const (
	// LargeOpsBytes is the size above which a record's ops are not read into memory.
	LargeOpsBytes = 1 << 20
	// maxHeadBytes is an upper bound on the encoded size of a page head or record head.
	maxHeadBytes = 256 << 10
)

// ReadBlockLazily is like ReadBlock, but does not read large ops into memory. It still verifies the
// checksum of the entire block.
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
		return p, 0, ErrCorrupt
	}
	p, err = DecodePageLazily(r, start, h.Next)
	return p, h.Next, err
}

// DecodePageLazily is like DecodePage, but decodes the bytes of r in the range [start, end) and
// does not read large ops into memory.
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
			// Leave the ops in r, and move the window past them.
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
		return Page{}, cmp.Or(w.err, ErrCorrupt)
	}
	return p, nil
}

// window is a decoder that holds only part of its source in memory. The embedded decoder consumes
// the buffer w.Unread (not to be confused with Record.Unread), and sets w.Failed at the first
// error. In terms of offsets in source:
//
//	... decoded ... | w.Unread | ... not read yet ... |
//	           position()     next                   end
type window struct {
	decoder
	source    io.ReaderAt
	next, end int64
	err       error // error from reading source
}

func (w *window) position() int64 { return w.next - int64(len(w.Unread)) }

// fill buffers the next n bytes, or all remaining bytes if there are fewer. It allocates a new
// buffer, so slices of the previous one remain valid.
func (w *window) fill(n int) (ok bool) {
	if len(w.Unread) < n && w.next < w.end && !w.Failed {
		from := w.position()
		// Read ahead, so that the small records that follow do not each cause another read.
		w.next = min(from+int64(n)+2*maxHeadBytes, w.end)
		w.Unread = make([]byte, w.next-from)
		w.err = readAt(w.source, w.Unread, from)
		if w.err != nil {
			w.Fail()
		}
	}
	return !w.Failed
}
