package wal

import (
	"bytes"
	"errors"
	"io"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// A reader reads a segment (one file of the log) sequentially through a sliding window. It finds
// and verifies batches, each of which is a run of records followed by a commit record that holds
// their checksum.
//
// The window grows to fit the batch being read, but never beyond the size of the file, so a corrupt
// length field cannot cause a huge allocation.
type reader struct {
	f    vfs.File
	size int64  // file size
	buf  []byte // the window, reused across segments
	base int64  // file offset of buf[0]
	n    int    // number of valid bytes in buf

	reserve func(bytes int64) error // see Options.ReserveMemory
}

const readerWindow = 1 << 20

// reset points the reader at another file.
func (r *reader) reset(f vfs.File, size int64) {
	r.f = f
	r.size = size
	r.base = 0
	r.n = 0
	if r.buf == nil {
		r.buf = make([]byte, min(readerWindow, max(size, headerBytes)))
	}
}

// view returns n bytes starting at offset off, or fewer at the end of the file. Bytes at or after
// offset keep stay in the window, so that a later view can include them. keep must not exceed off,
// and must not decrease from one call to the next.
func (r *reader) view(keep, off, n int64) ([]byte, error) {
	end := min(off+n, r.size)
	if end <= off {
		return nil, nil
	}
	if off < r.base || end > r.base+int64(r.n) {
		if err := r.fill(keep, end); err != nil {
			return nil, err
		}
	}
	return r.buf[off-r.base : end-r.base], nil
}

// fill moves the window so that it starts at offset keep and extends at least to end.
func (r *reader) fill(keep, end int64) error {
	kept := 0
	if keep >= r.base && keep < r.base+int64(r.n) {
		kept = copy(r.buf, r.buf[keep-r.base:r.n])
	}
	need := end - keep
	// Shrink the window after a huge batch, because the recovered data may need that memory.
	oversized := len(r.buf) > 4*readerWindow && need <= readerWindow
	if need > int64(len(r.buf)) || oversized {
		// Add 25% of headroom, up to the end of the file, so that a long batch does not resize the
		// window for every record.
		size := max(need, min(need+need/4, r.size-keep), readerWindow)
		if r.reserve != nil {
			if err := r.reserve(size); err != nil {
				return err
			}
		}
		resized := make([]byte, size)
		copy(resized, r.buf[:kept])
		r.buf = resized
	}
	r.base = keep
	want := min(int64(len(r.buf)), r.size-keep)
	m, err := r.f.ReadAt(r.buf[kept:want], keep+int64(kept))
	r.n = kept + m
	if err != nil && !(errors.Is(err, io.EOF) && r.base+int64(r.n) >= end) {
		return err
	}
	return nil
}

// batchAt reads and verifies the batch that begins at offset off, and returns its bytes and its
// decoded commit record. It returns a nil b if there is no valid batch there. b is valid only until
// the next call.
//
// A batch does not start with its length, so batchAt steps from one record header to the next until
// it reaches the commit record.
func (r *reader) batchAt(id identity, off int64) (b []byte, c commit, err error) {
	at := off
	for {
		h, err := r.view(off, at, commitBytes)
		if err != nil {
			return nil, commit{}, err
		}
		if len(h) < recordHeaderBytes {
			return nil, commit{}, nil
		}
		if c, ok := decodeCommit(h, id, at); ok {
			// The commit record must cover exactly the records that were stepped over.
			if int64(c.bytes) != at-off {
				return nil, commit{}, nil
			}
			b, err := r.view(off, off, at+commitBytes-off)
			if err != nil || !verifyBatch(b, id, off) {
				return nil, commit{}, err
			}
			return b, c, nil
		}
		n := le.Uint32(h)
		// h[8] is the record's type, which is never 0. An invalid length or type usually means that
		// these are the zeros after the last batch.
		if n > FormatRecordBytes || h[8] == 0 {
			return nil, commit{}, nil
		}
		at += recordSize(int(n))
	}
}

// A remainder summarizes the bytes that follow a segment's last usable batch. Recovery uses it to
// tell a write that a crash interrupted from the corruption of durable data.
type remainder struct {
	dirtyFrom, dirtyTo int64  // range of the non-zero bytes; empty if there are none
	batches            int    // number of valid batches
	synced             uint64 // newest batch that any of these batches confirms as durable
	highest            uint64 // number of the newest valid batch
}

// remainderFrom searches the file from offset off to its end for non-zero bytes and valid batches.
func (r *reader) remainderFrom(id identity, off int64) (remainder, error) {
	out := remainder{dirtyFrom: off, dirtyTo: off}
	zeros := make([]byte, headerBytes)
	for at := off; at < r.size; {
		b, err := r.view(at, at, headerBytes)
		if err != nil {
			return out, err
		}
		if !bytes.Equal(b, zeros[:len(b)]) {
			// The range is still empty, so this is the first block with non-zero bytes.
			if out.dirtyTo == off {
				out.dirtyFrom = at + int64(len(b)-len(bytes.TrimLeft(b, "\x00")))
			}
			out.dirtyTo = at + int64(len(bytes.TrimRight(b, "\x00")))
			if err := r.commitsIn(id, off, at, &out); err != nil {
				return out, err
			}
		}
		at += int64(len(b))
	}
	return out, nil
}

// commitsIn looks for commit records at each multiple of recordAlign in the block at offset off,
// and adds the batches that pass verification to out. It ignores batches that would begin before
// offset minOffset.
func (r *reader) commitsIn(id identity, minOffset, off int64, out *remainder) error {
	for at := off; at < min(off+headerBytes, r.size); at += recordAlign {
		h, err := r.view(at, at, commitBytes)
		if err != nil {
			return err
		}
		c, ok := decodeCommit(h, id, at)
		if !ok || int64(c.bytes) > at-minOffset {
			continue
		}
		batch := make([]byte, int64(c.bytes)+commitBytes)
		if _, err := r.f.ReadAt(batch, at-int64(c.bytes)); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if verifyBatch(batch, id, at-int64(c.bytes)) {
			out.batches++
			out.synced = max(out.synced, c.synced)
			out.highest = max(out.highest, c.seq)
		}
	}
	return nil
}
