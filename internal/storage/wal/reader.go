package wal

import (
	"bytes"
	"errors"
	"io"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
)

// reader reads a segment from front to back through a window. The window is as large as the largest batch,
// and no larger than the file: a damaged length field cannot cause a larger allocation.
type reader struct {
	f    vfs.File
	size int64  // of the file
	buf  []byte // window; kept across segments
	base int64  // offset of buf[0]
	n    int    // bytes in the window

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

// view returns the bytes from off to off+n, or fewer at the end of the file. Bytes from keep on stay in the
// window, so the next view may overlap this one. keep is at most off, and never decreases.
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

// fill moves the window so that it begins at keep and reaches at least to end.
func (r *reader) fill(keep, end int64) error {
	held := 0
	if keep >= r.base && keep < r.base+int64(r.n) {
		held = copy(r.buf, r.buf[keep-r.base:r.n])
	}
	need := end - keep
	oversized := len(r.buf) > 4*readerWindow && need <= readerWindow // the data may need that memory later
	if need > int64(len(r.buf)) || oversized {
		size := max(need, min(need+need/4, r.size-keep), readerWindow)
		if r.reserve != nil {
			if err := r.reserve(size); err != nil {
				return err
			}
		}
		resized := make([]byte, size)
		copy(resized, r.buf[:held])
		r.buf = resized
	}
	r.base = keep
	want := min(int64(len(r.buf)), r.size-keep)
	m, err := r.f.ReadAt(r.buf[held:want], keep+int64(held))
	r.n = held + m
	if err != nil && !(errors.Is(err, io.EOF) && r.base+int64(r.n) >= end) {
		return err
	}
	return nil
}

// batchAt reads the batch that begins at off. If there is no valid batch, b is nil. The result is valid
// until the next call.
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
		if n > FormatRecordBytes || h[8] == 0 { // neither a record nor a commit record; mostly zeros
			return nil, commit{}, nil
		}
		at += recordSize(int(n))
	}
}

// rest describes the bytes after the last usable batch.
type rest struct {
	dirtyFrom, dirtyTo int64  // range that contains all non-zero bytes; equal if there are none
	batches            int    // number of valid batches
	synced             uint64 // newest batch that any of these batches confirms as durable
	highest            uint64 // number of the newest valid batch
}

// restFrom searches everything from off to the end of the file for non-zero bytes and for valid commit
// records. Commit records lie at multiples of recordAlign.
func (r *reader) restFrom(id identity, off int64) (rest, error) {
	out := rest{dirtyFrom: off, dirtyTo: off}
	zeros := make([]byte, headerBytes)
	for at := off; at < r.size; {
		b, err := r.view(at, at, headerBytes)
		if err != nil {
			return out, err
		}
		if !bytes.Equal(b, zeros[:len(b)]) {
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

// commitsIn verifies everything that looks like a commit record within the block at off.
func (r *reader) commitsIn(id identity, watermark, off int64, out *rest) error {
	for at := off; at < min(off+headerBytes, r.size); at += recordAlign {
		h, err := r.view(at, at, commitBytes)
		if err != nil {
			return err
		}
		c, ok := decodeCommit(h, id, at)
		if !ok || int64(c.bytes) > at-watermark {
			continue
		}
		whole := make([]byte, int64(c.bytes)+commitBytes)
		if _, err := r.f.ReadAt(whole, at-int64(c.bytes)); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		if verifyBatch(whole, id, at-int64(c.bytes)) {
			out.batches++
			out.synced = max(out.synced, c.synced)
			out.highest = max(out.highest, c.seq)
		}
	}
	return nil
}
