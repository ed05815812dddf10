package changelog

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"slices"
)

// This file reads and writes change log files, which store the committed changes of one partition.
// A record holds the changes made by one log entry, and a Page holds the records for a contiguous
// range of log indexes. A file consists of a header followed by one checksummed block per page.
// Fixed-size integers are little-endian:
//
//	header   "VegaHist" | version u32 | partition u32
//	block    page length u32 | CRC-32C of the page u32 | page
//
// An encoded page begins with the bounds of its index range, so a reader can skip to a given index
// by reading only the first few bytes of each block.

const (
	fileMagic   = "VegaHist"
	fileVersion = 1

	// HeaderBytes is the size of the file header, and therefore the offset of the first block.
	HeaderBytes      = 16
	blockHeaderBytes = 8
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	le         = binary.LittleEndian
)

// AppendHeader appends the header of a change log file for the given partition to dst.
func AppendHeader(dst []byte, partition int) []byte {
	dst = le.AppendUint32(append(dst, fileMagic...), fileVersion)
	return le.AppendUint32(dst, uint32(partition))
}

// CheckHeader verifies that r is a change log file in the current format version and that it
// belongs to the given partition.
func CheckHeader(r io.ReaderAt, partition int) error {
	header := make([]byte, HeaderBytes)
	if err := readAt(r, header, 0); err != nil {
		return err
	}
	if !slices.Equal(header, AppendHeader(nil, partition)) {
		return ErrCorrupt
	}
	return nil
}

// AppendBlockHead appends everything in a block that precedes the records: the length, the checksum
// and the page fields. head.Records must be empty. Instead, parts holds the records as encoded by
// Record.Append, split at arbitrary points. They are included in the length and the checksum, and
// the caller must write them next.
func AppendBlockHead(dst []byte, head Page, parts ...[]byte) []byte {
	// The runtime cannot preempt crc32, so checksumming a large part in a single call could stall a
	// garbage collection, and with it every goroutine.
	const stepBytes = 1 << 20
	start := len(dst)
	dst = head.Append(append(dst, make([]byte, blockHeaderBytes)...))
	fields := dst[start+blockHeaderBytes:]
	size := len(fields)
	checksum := crc32.Checksum(fields, castagnoli)
	for _, part := range parts {
		size += len(part)
		for step := range slices.Chunk(part, stepBytes) {
			checksum = crc32.Update(checksum, castagnoli, step)
		}
	}
	le.PutUint32(dst[start:], uint32(size))
	le.PutUint32(dst[start+4:], checksum)
	return dst
}

// BlockHead describes a block whose checksum has not been verified yet. The block holds the records
// with an index in the range (After, Last].
type BlockHead struct {
	After, Last uint64
	Next        int64 // offset of the next block
	checksum    uint32
}

// ReadBlockHead reads the head of the block at offset in a file of the given size. It returns
// io.EOF if offset is the end of the file.
func ReadBlockHead(r io.ReaderAt, offset, size int64) (h BlockHead, err error) {
	if offset == size {
		return h, io.EOF
	}
	// Read the block header and the page's first two varints, After and Last. Near the end of the
	// file read less, but always a whole header, so that a truncated one is reported as corrupt.
	b := make([]byte, min(blockHeaderBytes+2*binary.MaxVarintLen64, max(size-offset, blockHeaderBytes)))
	if err := readAt(r, b, offset); err != nil {
		return h, err
	}
	d := newDecoder(b[blockHeaderBytes:])
	length := le.Uint32(b)
	h = BlockHead{d.Number(), d.Number(), offset + blockHeaderBytes + int64(length), le.Uint32(b[4:])}
	if d.Failed || h.Next > size || length > math.MaxInt32 {
		return BlockHead{}, ErrCorrupt
	}
	return h, nil
}

// ReadBlock reads the block at offset in a file of the given size, and returns its page and the
// offset of the next block. It returns io.EOF at the end of the file, and ErrCorrupt if the block
// is truncated or its checksum does not match.
func ReadBlock(r io.ReaderAt, offset, size int64) (p Page, next int64, err error) {
	h, err := ReadBlockHead(r, offset, size)
	if err != nil {
		return p, 0, err
	}
	b, err := h.readPage(r, offset, nil)
	if err != nil {
		return p, 0, err
	}
	p, err = DecodePage(b)
	return p, h.Next, err
}

// readPage reads the encoded page of the block at offset and verifies its checksum. It reuses
// buffer if that is large enough.
func (h BlockHead) readPage(r io.ReaderAt, offset int64, buffer []byte) ([]byte, error) {
	size := int(h.Next - offset - blockHeaderBytes)
	b := slices.Grow(buffer[:0], size)[:size]
	if err := readAt(r, b, offset+blockHeaderBytes); err != nil {
		return nil, err
	}
	if crc32.Checksum(b, castagnoli) != h.checksum {
		return nil, ErrCorrupt
	}
	return b, nil
}

// readAt fills b from r at offset. It reports a premature end of file as ErrCorrupt.
func readAt(r io.ReaderAt, b []byte, offset int64) error {
	n, err := r.ReadAt(b, offset)
	switch {
	case n == len(b):
		return nil
	case err == io.EOF:
		return ErrCorrupt
	}
	return err
}

// FileName is the parsed name of a change log file, which identifies the records in the file.
type FileName struct {
	Partition int
	After     uint64
	// Last and Time are set only for a sealed file, which is durable and contains every record up
	// to Last. Time is the log time of the last record, in Unix milliseconds. Both are zero for a
	// file that is still open, whose end can only be found by reading its blocks.
	Last uint64
	Time int64
}

// Sealed reports whether the file is complete and will not be appended to.
func (f FileName) Sealed() bool { return f.Last != 0 }

// String returns a name such as p00003-17-905-1766080012345.history or p00003-17.open, except that
// indexes are padded to 20 digits so that the files of a partition sort in log order.
func (f FileName) String() string {
	if !f.Sealed() {
		return fmt.Sprintf("p%05d-%020d.open", f.Partition, f.After)
	}
	return fmt.Sprintf("p%05d-%020d-%020d-%d.history", f.Partition, f.After, f.Last, f.Time)
}

// ParseFileName parses a name produced by FileName.String and reports whether it is valid.
func ParseFileName(name string) (f FileName, ok bool) {
	// The error is ignored because the name of an open file contains only two numbers. Formatting
	// the result again validates it.
	_, _ = fmt.Sscanf(name, "p%d-%d-%d-%d", &f.Partition, &f.After, &f.Last, &f.Time)
	validPartition := f.Partition >= 0 && f.Partition < MaxPartitions
	validIndexes := !f.Sealed() || f.Last > f.After
	return f, f.String() == name && validPartition && validIndexes
}
