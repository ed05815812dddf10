package changelog

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"slices"
)

const (
	fileMagic   = "VegaHist"
	fileVersion = 1

	// HeaderBytes is the offset of the first block in a file.
	HeaderBytes      = 16
	blockHeaderBytes = 8
)

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	le         = binary.LittleEndian
)

// AppendHeader appends the beginning of a file.
func AppendHeader(dst []byte, partition int) []byte {
	dst = le.AppendUint32(append(dst, fileMagic...), fileVersion)
	return le.AppendUint32(dst, uint32(partition))
}

// CheckHeader returns an error unless r is a file of this version with the records of a partition.
func CheckHeader(r io.ReaderAt, partition int) error {
	header := make([]byte, HeaderBytes)
	if err := readAt(r, header, 0); err != nil {
		return err
	}
	if !slices.Equal(header, AppendHeader(nil, partition)) {
		return ErrDamaged
	}
	return nil
}

// AppendBlockHead appends the part of a block before its records, which are results of Record.Append.
// head has no Records. The records may be cut into any parts, which the caller writes next.
func AppendBlockHead(dst []byte, head Page, parts ...[]byte) []byte {
	const stepBytes = 1 << 20 // the runtime cannot interrupt crc32, so a garbage collection would stop all until its end
	at := len(dst)
	dst = head.Append(append(dst, make([]byte, blockHeaderBytes)...))
	fields := dst[at+blockHeaderBytes:]
	size := len(fields)
	checksum := crc32.Checksum(fields, castagnoli)
	for _, part := range parts {
		size += len(part)
		for step := range slices.Chunk(part, stepBytes) {
			checksum = crc32.Update(checksum, castagnoli, step)
		}
	}
	le.PutUint32(dst[at:], uint32(size))
	le.PutUint32(dst[at+4:], checksum)
	return dst
}

// BlockHead describes a block. Its checksum has not been checked.
type BlockHead struct {
	After, Last uint64
	Next        int64 // the offset of the next block
	checksum    uint32
}

// ReadBlockHead reads the beginning of the block at an offset. size is that of the file. The error is
// io.EOF at its end.
func ReadBlockHead(r io.ReaderAt, offset, size int64) (h BlockHead, err error) {
	if offset == size {
		return h, io.EOF
	}
	b := make([]byte, min(blockHeaderBytes+2*binary.MaxVarintLen64, max(size-offset, blockHeaderBytes)))
	if err := readAt(r, b, offset); err != nil {
		return h, err
	}
	d := decoderOf(b[blockHeaderBytes:])
	length := le.Uint32(b)
	h = BlockHead{d.Number(), d.Number(), offset + blockHeaderBytes + int64(length), le.Uint32(b[4:])}
	if d.Failed || h.Next > size || length > math.MaxInt32 {
		return BlockHead{}, ErrDamaged
	}
	return h, nil
}

// ReadBlock returns the page of the block at an offset, and the offset of the next block. size is that of the
// file. The error is io.EOF at its end, and ErrDamaged for a block that is cut short or fails its checksum.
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

// readPage returns the encoded page of the block at an offset, and verifies it. It reuses the memory of buffer.
func (h BlockHead) readPage(r io.ReaderAt, offset int64, buffer []byte) ([]byte, error) {
	size := int(h.Next - offset - blockHeaderBytes)
	b := slices.Grow(buffer[:0], size)[:size]
	if err := readAt(r, b, offset+blockHeaderBytes); err != nil {
		return nil, err
	}
	if crc32.Checksum(b, castagnoli) != h.checksum {
		return nil, ErrDamaged
	}
	return b, nil
}

func readAt(r io.ReaderAt, b []byte, offset int64) error {
	n, err := r.ReadAt(b, offset)
	switch {
	case n == len(b):
		return nil
	case err == io.EOF:
		return ErrDamaged
	}
	return err
}

// FileName says which records a file has.
type FileName struct {
	Partition int
	After     uint64
	// A sealed file is durable, and has all records up to Last. Time is the log time of its last record, in
	// unix ms. In other files both are 0: only their blocks say where they end.
	Last uint64
	Time int64
}

// Sealed reports whether the file is complete.
func (f FileName) Sealed() bool { return f.Last != 0 }

// String returns a name such as p00003-17-905-1766080012345.history, or p00003-17.open. The real indexes
// have 20 digits, so the names of a partition are in their order.
func (f FileName) String() string {
	if !f.Sealed() {
		return fmt.Sprintf("p%05d-%020d.open", f.Partition, f.After)
	}
	return fmt.Sprintf("p%05d-%020d-%020d-%d.history", f.Partition, f.After, f.Last, f.Time)
}

// ParseFileName reads the result of FileName.String.
func ParseFileName(name string) (f FileName, ok bool) {
	_, _ = fmt.Sscanf(name, "p%d-%d-%d-%d", &f.Partition, &f.After, &f.Last, &f.Time) // an open file has two
	validPartition := f.Partition >= 0 && f.Partition < MaxPartitions
	validIndexes := !f.Sealed() || f.Last > f.After
	return f, f.String() == name && validPartition && validIndexes
}
