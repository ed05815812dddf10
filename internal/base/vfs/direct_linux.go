package vfs

import (
	"errors"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// maxDirectBytes is the maximum number of bytes that one direct write copies.
const maxDirectBytes = 1 << 20

// directFile is a file that uses O_DIRECT. In this mode the kernel accepts only whole blocks, from
// block-aligned memory. To write p at an arbitrary offset, directFile rewrites the earlier bytes of
// the first block and pads the last block with zeros:
//
//	| block           | block           | block           |
//	| earlier bytes | p                          | zeros  |
//
// The disk receives the same blocks that it would have received from the page cache.
type directFile struct {
	f   *os.File
	buf []byte // block-aligned staging buffer
	// end is the offset just past the last write, or -1 if it is unknown. buf starts with the bytes
	// of the partial block that precede end, so that a sequential write does not have to read them
	// from the disk.
	end      int64
	rejected bool // a direct write was rejected, so the page cache is used instead
}

// bypassCache switches f to direct I/O. It returns f unchanged if the file system does not support
// that, or if the file ends in the middle of a block, because padding the last block would then
// grow the file.
func bypassCache(f *os.File) randomAccess {
	if info, err := f.Stat(); err != nil || info.Size()%BlockBytes != 0 || setDirect(f, true) != nil {
		return f
	}
	return &directFile{f: f, end: -1}
}

// setDirect sets or clears the O_DIRECT flag on f.
func setDirect(f *os.File, on bool) error {
	flags, err := unix.FcntlInt(f.Fd(), unix.F_GETFL, 0)
	if err != nil {
		return err
	}
	flags &^= unix.O_DIRECT
	if on {
		flags |= unix.O_DIRECT
	}
	_, err = unix.FcntlInt(f.Fd(), unix.F_SETFL, flags)
	return err
}

// WriteAt implements io.WriterAt.
func (d *directFile) WriteAt(p []byte, off int64) (n int, err error) {
	for n < len(p) && !d.rejected {
		piece := p[n:min(len(p), n+maxDirectBytes)]
		switch err := d.write(piece, off+int64(n)); {
		case err == nil:
			n += len(piece)
		case errors.Is(err, unix.EINVAL) && setDirect(d.f, false) == nil:
			// The file system requires a larger alignment and has written nothing. Fall back to the
			// page cache.
			d.rejected = true
		default:
			return n, err
		}
	}
	// Bytes remain only if direct I/O was rejected, in which case they go through the page cache.
	rest, err := d.f.WriteAt(p[n:], off+int64(n))
	return n + rest, err
}

// write writes the whole blocks that cover p at offset off.
func (d *directFile) write(p []byte, off int64) error {
	prefixLen := int(off % BlockBytes)
	prefixCached := d.end == off
	d.end = -1
	// Fast path: p is already aligned, so it need not be copied.
	if prefixLen == 0 && len(p)%BlockBytes == 0 && misalignment(p) == 0 {
		_, err := d.f.WriteAt(p, off)
		return err
	}
	end := prefixLen + len(p)
	blocks := d.blocks(end)
	if !prefixCached && prefixLen > 0 {
		if _, err := d.f.ReadAt(blocks[:BlockBytes], off-int64(prefixLen)); err != nil {
			return err
		}
	}
	copy(blocks[prefixLen:], p)
	clear(blocks[end:])
	if _, err := d.f.WriteAt(blocks, off-int64(prefixLen)); err != nil {
		return err
	}
	// Move the final partial block to the front of buf for the next sequential write.
	copy(blocks, blocks[end-end%BlockBytes:end])
	d.end = off + int64(len(p))
	return nil
}

// blocks returns the first n bytes of buf, rounded up to whole blocks. If buf has to grow, the
// contents of its first block are preserved.
func (d *directFile) blocks(n int) []byte {
	n = wholeBlocks(n)
	if n > len(d.buf) {
		// Double the size to amortize growth. The largest write needs one extra block, for the
		// earlier bytes of its first block.
		grown := aligned(min(2*n, maxDirectBytes+BlockBytes))
		copy(grown[:BlockBytes], d.buf)
		d.buf = grown
	}
	return d.buf[:n]
}

// ReadAt implements io.ReaderAt.
func (d *directFile) ReadAt(p []byte, off int64) (int, error) {
	prefixLen := int(off % BlockBytes)
	blocks := aligned(wholeBlocks(prefixLen + len(p)))
	n, err := d.f.ReadAt(blocks, off-int64(prefixLen))
	if n = copy(p, blocks[min(prefixLen, n):n]); n == len(p) {
		return n, nil
	}
	return n, err
}

// aligned allocates n bytes at an address that is a multiple of BlockBytes.
func aligned(n int) []byte {
	b := make([]byte, n+BlockBytes)
	return b[(BlockBytes-misalignment(b))%BlockBytes:][:n]
}

// misalignment returns the address of b modulo BlockBytes.
func misalignment(b []byte) int { return int(uintptr(unsafe.Pointer(&b[0])) % BlockBytes) }
