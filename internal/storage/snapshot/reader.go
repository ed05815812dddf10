package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/klauspost/compress/s2"

	"github.com/prakashpandey/vegadb/internal/base/vfs"
	"github.com/prakashpandey/vegadb/internal/storage/store"
)

// readChunkBytes is the usual size of a read from the file.
const readChunkBytes = 256 << 10

// readError indicates that a file could not be read, for example because of an I/O error. A later
// attempt may succeed, so the file is not renamed to *.bad.
type readError struct {
	path string
	off  int64
	err  error
}

func (e *readError) Error() string {
	return fmt.Sprintf("snapshot: read %s at offset %d: %v", e.path, e.off, e.err)
}

func (e *readError) Unwrap() error { return e.err }

// fileReader makes a single sequential pass over a snapshot file, whose format is described in
// doc.go. Reading has three steps: readEnds verifies the header and footer, readState reads the
// group's state, and readEntries delivers the entries to a Sink. An entry that is larger than a
// block is stored as several pieces, which the reader reassembles.
//
// The slices that the reader returns point into its buffers and are valid only until the next call.
type fileReader struct {
	f    File
	path string
	size int64
	h    header
	foot footer
	sums checksummer
	seen footer // blocks, entries and bodyBytes seen so far

	buf    []byte // window into the file; buf[lo:hi] has not been consumed
	lo, hi int
	off    int64 // file offset of buf[lo]

	plain      []byte // the current block's body after decompression
	large      []byte // a large entry being assembled from its pieces
	largeBytes int64  // its full length, as declared in the first piece

	filter      LargeFilter                                   // if nil, all large entries are read
	bytesToSkip uint64                                        // unread rest of an entry that filter rejected
	reserve     func(bytes int64) (release func(), err error) // see LoadOptions.Reserve
	release     func()                                        // releases the reservation for large, if any

	helpers *helpers // if nil, the reader calls the Sink itself

	position *Bookmark // see LoadTracked; may be nil
}

// openReader opens a file, verifies its header and footer, and checks that its name matches the
// header.
func openReader(fs vfs.FS, path string) (*fileReader, error) {
	f, err := fs.Open(path)
	if err != nil {
		return nil, &readError{path, 0, err}
	}
	return newReader(f, path)
}

// newReader is like openReader, but for a file that is already open. It closes the file if it
// returns an error.
func newReader(f File, path string) (*fileReader, error) {
	r := &fileReader{f: f, path: path}
	if err := r.readEnds(); err != nil {
		f.Close()
		return nil, err
	}
	return r, nil
}

// readEnds reads and verifies the header and the footer, and positions the reader at the first
// block.
func (r *fileReader) readEnds() error {
	size, err := r.f.Size()
	if err != nil {
		return &readError{r.path, 0, err}
	}
	r.size = size
	if size < headerBytes+footerBytes {
		return corrupt(r.path, size, "the file has %d bytes; the header and footer alone need %d",
			size, headerBytes+footerBytes)
	}
	var b [headerBytes]byte
	if err := r.readAt(b[:], 0); err != nil {
		return err
	}
	r.h, err = decodeHeader(r.path, b[:])
	if err != nil {
		return err
	}
	if g, i, ok := ParseName(filepath.Base(r.path)); ok && (g != r.h.Group || i != r.h.Index) {
		return corrupt(r.path, 12, "the file holds group %d at index %d, which does not match its name",
			r.h.Group, r.h.Index)
	}
	if err := r.readAt(b[:footerBytes], size-footerBytes); err != nil {
		return err
	}
	r.foot, err = decodeFooter(r.path, b[:footerBytes], size, &r.h)
	if err != nil {
		return err
	}
	r.h.Entries = r.foot.entries
	r.off = headerBytes
	r.sums.seed = r.h.crc
	return nil
}

func (r *fileReader) Close() error { return r.f.Close() }

func (r *fileReader) info() Info {
	return Info{Meta: r.h.Meta, Path: r.path, Bytes: r.size, Created: r.h.created, Expired: r.foot.expired}
}

// readAt fills b completely or returns an error.
func (r *fileReader) readAt(b []byte, off int64) error {
	n, err := r.f.ReadAt(b, off)
	switch {
	case n == len(b):
		return nil
	case err == nil || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return corrupt(r.path, off+int64(n), "unexpected end of file; it had %d bytes when it was opened", r.size)
	}
	return &readError{r.path, off, err}
}

// peek returns the next n bytes without consuming them. It returns nil if fewer than n bytes remain
// before the footer. n must not exceed the maximum size of a block.
func (r *fileReader) peek(n int) ([]byte, error) {
	if r.hi-r.lo >= n {
		return r.buf[r.lo : r.lo+n], nil
	}
	left := r.size - footerBytes - r.off
	if int64(n) > left {
		return nil, nil
	}
	// Move the unconsumed bytes to the front of the buffer and refill it, stopping at the footer.
	want := int(min(int64(max(n, readChunkBytes)), left))
	if cap(r.buf) < want {
		grown := make([]byte, want)
		r.hi = copy(grown, r.buf[r.lo:r.hi])
		r.buf = grown
	} else {
		r.buf = r.buf[:cap(r.buf)]
		r.hi = copy(r.buf, r.buf[r.lo:r.hi])
	}
	r.lo = 0
	have := r.hi
	if err := r.readAt(r.buf[have:want], r.off+int64(have)); err != nil {
		return nil, err
	}
	r.hi = want
	return r.buf[:n], nil
}

func (r *fileReader) consume(n int) {
	r.lo += n
	r.off += int64(n)
}

// readState reads the state blocks, which precede all other blocks, into h.State. The buffer grows
// as blocks are read, and its final length must match the length in the header.
func (r *fileReader) readState(ctx context.Context) error {
	for want := int(r.h.stateBytes); len(r.h.State) < want; {
		if err := ctx.Err(); err != nil {
			return err
		}
		at := r.off
		bh, body, err := r.readBlock()
		switch {
		case err != nil:
			return err
		case bh.kind != kindState || bh.entries != 0:
			return corrupt(r.path, at, "%d of the %d bytes of state are missing before this block",
				want-len(r.h.State), want)
		case len(r.h.State)+len(body) > want:
			return corrupt(r.path, at, "the state exceeds the %d bytes declared in the header", want)
		}
		r.h.State = append(r.h.State, body...)
	}
	return nil
}

// readEntries reads and verifies all blocks after the state, and passes their entries to sink. If
// progress is not nil, it is called after each block with the number of bytes read since the
// previous call.
func (r *fileReader) readEntries(ctx context.Context, sink Sink, progress func(bytes int64)) error {
	defer r.releaseLarge()
	// A small file needs only a small buffer. The +1 keeps it from being empty, because a corrupt
	// file may contain entries although its footer declares none.
	scratch := make([]store.Entry, min(r.foot.entries, sinkEntries-1)+1)
	for r.seen.blocks < r.foot.blocks {
		if err := ctx.Err(); err != nil {
			return err
		}
		// Update the bookmark, except in the middle of a large entry, where reading could not be
		// restarted.
		if r.position != nil && r.large == nil {
			r.position.reader = fileReader{
				f: r.f, path: r.path, size: r.size, h: r.h, foot: r.foot, sums: r.sums, seen: r.seen, off: r.off,
			}
		}
		at := r.off
		bh, body, err := r.readBlock()
		if err != nil {
			return err
		}
		switch bh.kind {
		case kindEntries:
			err = r.handleEntries(at, bh, body, scratch, sink)
		case kindState:
			err = corrupt(r.path, at, "unexpected state block")
		default:
			err = r.handlePiece(at, bh, body, scratch, sink)
		}
		if err != nil {
			return err
		}
		if progress != nil {
			progress(r.off - at)
		}
	}
	end := r.size - footerBytes
	switch {
	case r.off != end:
		return corrupt(r.path, r.off, "%d unexpected bytes between the last block and the footer", end-r.off)
	case r.large != nil:
		return corrupt(r.path, end, "the last entry is incomplete after %d bytes", len(r.large))
	case r.seen.entries != r.foot.entries || r.seen.bodyBytes != r.foot.bodyBytes:
		return corrupt(r.path, end, "the footer declares %d entries in %d bytes, but the blocks hold %d in %d",
			r.foot.entries, r.foot.bodyBytes, r.seen.entries, r.seen.bodyBytes)
	case r.sums.chain != r.foot.chain:
		return corrupt(r.path, end+52, "file checksum is %08x, computed %08x", r.foot.chain, r.sums.chain)
	}
	return nil
}

// readBlock reads, verifies and decompresses the next block.
func (r *fileReader) readBlock() (bh blockHeader, body []byte, err error) {
	at := r.off
	number := r.seen.blocks
	b, err := r.peek(blockHeaderBytes)
	if err != nil {
		return bh, nil, err
	}
	if b == nil || number >= r.foot.blocks {
		return bh, nil, corrupt(r.path, at, "block %d of %d is missing", number, r.foot.blocks)
	}
	if bh, err = decodeBlockHeader(b); err != nil {
		return bh, nil, corrupt(r.path, at, "block %d: %v", number, err)
	}
	total := blockHeaderBytes + int(bh.stored)
	if b, err = r.peek(total); err != nil {
		return bh, nil, err
	}
	if b == nil {
		return bh, nil, corrupt(r.path, at, "block %d (%d bytes) extends past the end of the file", number, total)
	}
	if got, crc := le.Uint32(b), r.sums.block(b, number); got != crc {
		return bh, nil, corrupt(r.path, at, "checksum of block %d is %08x, computed %08x", number, got, crc)
	}
	body = b[blockHeaderBytes:]
	if bh.codec == codecS2 {
		if body, err = r.decompress(bh, body); err != nil {
			return bh, nil, corrupt(r.path, at, "cannot decompress block %d: %v", number, err)
		}
	}
	r.consume(total)
	r.seen.blocks++
	r.seen.bodyBytes += uint64(len(body))
	return bh, body, nil
}

// decompress decodes an S2-compressed block body into r.plain.
func (r *fileReader) decompress(bh blockHeader, packed []byte) ([]byte, error) {
	n, err := s2.DecodedLen(packed)
	if err != nil {
		return nil, err
	}
	if n != int(bh.decoded) {
		return nil, fmt.Errorf("the compressed data declares %d bytes, but the block header declares %d",
			n, bh.decoded)
	}
	if cap(r.plain) < n {
		r.plain = make([]byte, max(n, blockTargetBytes))
	}
	return s2.Decode(r.plain[:n], packed)
}

// handleEntries decodes the entries block that starts at the given file offset, and passes its
// entries to an idle helper if there is one, or directly to sink otherwise.
func (r *fileReader) handleEntries(at int64, bh blockHeader, body []byte, scratch []store.Entry, sink Sink) error {
	if r.large != nil {
		return corrupt(r.path, at, "a piece of a large entry is missing before this block")
	}
	if b := r.helpers.take(); b != nil {
		b.body = append(b.body[:0], body...)
		err := r.decode(at, bh, b.body, scratch, func(decoded []store.Entry) error {
			b.entries = append(b.entries, decoded...)
			return nil
		})
		if err != nil {
			return err
		}
		return r.helpers.give(b)
	}
	return r.decode(at, bh, body, scratch, sink)
}

// decode decodes the entries in body and passes them to sink, up to len(scratch) at a time.
func (r *fileReader) decode(at int64, bh blockHeader, body []byte, scratch []store.Entry, sink Sink) error {
	count := uint32(0)
	pending := scratch[:0]
	for rest := body; len(rest) > 0; count++ {
		pending = pending[:len(pending)+1]
		e := &pending[len(pending)-1]
		n, err := decodeEntry(rest, r.h.Index, e)
		if err != nil {
			return corrupt(r.path, at, "%v (byte %d of the decoded block)", err, len(body)-len(rest))
		}
		r.count(e)
		if rest = rest[n:]; len(rest) == 0 || len(pending) == len(scratch) {
			if err := sink(pending); err != nil {
				return err
			}
			pending = scratch[:0]
		}
	}
	if count != bh.entries {
		return corrupt(r.path, at, "the block declares %d entries but holds %d", bh.entries, count)
	}
	return nil
}

// handlePiece appends a block to the large entry being assembled, and passes the entry to sink once
// it is complete. The buffer grows as pieces arrive.
func (r *fileReader) handlePiece(at int64, bh blockHeader, body []byte, scratch []store.Entry, sink Sink) error {
	if skipped, err := r.skipPiece(bh, body); skipped || err != nil {
		return err
	}
	first := bh.kind == kindFirst
	// A first piece must begin exactly one entry while none is being assembled. Any other piece
	// must begin none and continue an entry.
	if first != (r.large == nil) || first != (bh.entries == 1) || bh.entries > 1 {
		return corrupt(r.path, at, "a piece of a large entry is out of place")
	}
	if !first {
		r.growLarge(len(body))
	}
	r.large = append(r.large, body...)
	var p prefix
	if err := decodePrefix(r.large, r.h.Index, &p); err != nil {
		return corrupt(r.path, at, "%v", err)
	}
	total := p.entryLen()
	r.largeBytes = int64(total)
	have := uint64(len(r.large))
	switch {
	// The writer splits only entries that are larger than a block, and fills every piece but the
	// last.
	case total <= MaxBlockBytes || have > total:
		return corrupt(r.path, at, "a large entry declares %d bytes, which is inconsistent with its %d "+
			"bytes of pieces", total, have)
	case have < total && len(body) != MaxBlockBytes:
		return corrupt(r.path, at, "a piece of a large entry has %d bytes instead of %d", len(body), MaxBlockBytes)
	// The first piece reveals the entry's size. It cannot complete the entry, so it is safe to
	// return after reserving the memory.
	case first && r.reserve != nil:
		var err error
		r.release, err = r.reserve(r.largeBytes)
		return err
	case have < total:
		return nil
	}
	defer r.releaseLarge()
	e := &scratch[0]
	if _, err := decodeEntry(r.large, r.h.Index, e); err != nil {
		return corrupt(r.path, at, "%v", err)
	}
	// Do not retain the buffer, which may be as big as the largest value. The entry points into it.
	r.large = nil
	defer clear(scratch[:1])
	r.count(e)
	return sink(scratch[:1])
}

// releaseLarge releases the memory reservation for the current large entry, if any.
func (r *fileReader) releaseLarge() {
	if r.release != nil {
		r.release()
		r.release = nil
	}
}

// growLarge grows r.large to make space for the next piece. It reallocates only a few times, and
// the final allocation has exactly the entry's size, because a container may not have enough memory
// for a third copy of the value. If the declared length is wrong, the allocation is still bounded
// by the file size or by four times the data read so far, whichever is larger.
func (r *fileReader) growLarge(piece int) {
	needed := int64(len(r.large) + piece)
	if needed <= int64(cap(r.large)) {
		return
	}
	size := max(r.largeBytes, needed)
	for size > max(4*needed, r.size) {
		size /= 4
	}
	r.large = append(make([]byte, 0, size), r.large...)
}

// count adds e to the number of entries read. A large collection is counted once, for its first
// part.
func (r *fileReader) count(e *store.Entry) {
	if e.Part != store.NextPart {
		r.seen.entries++
	}
}
