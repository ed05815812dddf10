package snapshot

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

var le = binary.LittleEndian

// A snapshot file consists of a fixed-size header, a sequence of checksummed blocks and a
// fixed-size footer. This file encodes and decodes the header and the footer. The numeric offsets
// in its errors refer to the layout that is described in doc.go.
const (
	formatVersion = 1

	metaRaft = 1 << 0 // header flag for Meta.Raft

	headerBytes      = 128
	headerCRCOff     = headerBytes - 4
	footerBytes      = 64
	footerCRCOff     = footerBytes - 4
	blockHeaderBytes = 20

	// blockTargetBytes is the size at which the writer finishes a block. It is large enough to make
	// the per-entry cost of the block header and the write(2) call negligible, and small enough for
	// the block to stay in the CPU cache until it has been compressed and written.
	blockTargetBytes = 128 << 10

	// MaxBlockBytes is the maximum size of a block's body, both as stored and after decompression.
	// It is also the most memory that a length field alone can make a reader allocate.
	MaxBlockBytes = 1 << 20

	// MaxEntryBytes is the maximum encoded size of one entry. It is a sanity check rather than a
	// memory limit, because an entry's buffer grows only as data arrives.
	MaxEntryBytes = 2 << 30

	// MaxStateBytes is the maximum size of Meta.State. It is large enough for the replies stored in
	// client sessions.
	MaxStateBytes = 1<<31 - 2
)

var (
	headerMagic = [8]byte{'V', 'e', 'g', 'a', 'S', 'n', 'a', 'p'}
	footerMagic = [8]byte{'V', 'E', 'G', 'A', 'S', 'E', 'N', 'D'}
)

// castagnoli is the CRC-32C table, which is hardware-accelerated on amd64 and arm64. It is never
// modified.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Meta identifies a snapshot by its group, its log index, and the data directory that it belongs
// to.
type Meta struct {
	Group uint32
	Term  uint64
	Index uint64 // the snapshot reflects all of the group's log records up to this index
	// Timestamp is the group's log time (the replicated clock that its log records carry) at Index,
	// in Unix milliseconds.
	Timestamp int64
	Entries   uint64 // number of entries in the file; ignored by Write

	// Raft is true if the replica belonged to a Raft group with several members. In such a group, a
	// record is not necessarily committed just because it is in the log. Recovery needs to know
	// this before it reads the log, and the log records that would reveal it may have been
	// truncated.
	Raft bool

	Partitions uint32   // the data directory's partition count, which determines each partition's slots
	Cluster    [16]byte // cluster ID

	// State is the group's replicated state other than its entries, such as its members. It is
	// opaque to this package, at most MaxStateBytes long, and nil if there is none. It is also nil
	// in [List] results and in the argument to the check function of [Receive], which read only
	// headers and footers.
	State []byte
	// KeepExpired makes Write include expired entries. It is not stored in the file.
	KeepExpired bool
}

// header is the decoded file header. In addition to Meta, it holds the checksum that ties every
// block and the footer to this file.
type header struct {
	Meta
	version    uint32
	created    int64  // wall clock time, in Unix milliseconds
	stateBytes uint32 // length of State, which may not have been read yet
	crc        uint32
}

// fields returns pointers to the fields that follow the magic bytes, in file order. The flags word,
// which encodes Raft, is supplied by the caller.
func (h *header) fields(flags *uint32) []any {
	return []any{
		&h.version, &h.Group, &h.Term, &h.Index, &h.Timestamp, &h.Partitions, flags, &h.Cluster, &h.created, &h.stateBytes,
	}
}

// encodeFields encodes a header or footer of the given size, consisting of the magic bytes, the
// fields, zero padding and a checksum.
func encodeFields(magic [8]byte, size int, fields []any) []byte {
	b := magic[:]
	for _, field := range fields {
		b, _ = binary.Append(b, binary.LittleEndian, field) // cannot fail for fixed-size fields
	}
	b = append(b, make([]byte, size-4-len(b))...)
	return le.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// decodeFields decodes the fields of a header or footer.
func decodeFields(b []byte, fields []any) {
	r := bytes.NewReader(b[len(headerMagic):])
	for _, field := range fields {
		_ = binary.Read(r, binary.LittleEndian, field) // b is long enough for all fields
	}
}

// encode returns the encoded header and sets h.crc.
func (h *header) encode() []byte {
	var flags uint32
	if h.Raft {
		flags = metaRaft
	}
	b := encodeFields(headerMagic, headerBytes, h.fields(&flags))
	h.crc = le.Uint32(b[headerCRCOff:])
	return b
}

// decodeHeader decodes the first headerBytes of a file. It verifies the checksum before it checks
// the version, so that a flipped bit in the version field is reported as corruption rather than as
// a newer version.
func decodeHeader(path string, b []byte) (header, error) {
	var h header
	if [8]byte(b[:8]) != headerMagic {
		return h, corrupt(path, 0, "not a VegaDB snapshot: it begins with % x", b[:8])
	}
	h.crc = crc32.Checksum(b[:headerCRCOff], castagnoli)
	if got := le.Uint32(b[headerCRCOff:]); got != h.crc {
		return h, corrupt(path, headerCRCOff, "header checksum is %08x, computed %08x", got, h.crc)
	}
	var flags uint32
	decodeFields(b, h.fields(&flags))
	if h.version != formatVersion {
		return h, &FileError{Path: path, Offset: 8, Kind: ErrVersion,
			Reason: fmt.Sprintf(
				"version %d; this program reads version %d: "+
					"use the version of VegaDB that wrote the file, or a later one",
				h.version, formatVersion)}
	}
	h.Raft = flags&metaRaft != 0
	if flags&^metaRaft != 0 {
		return h, corrupt(path, 44, "the header has unknown flags %#x", flags)
	}
	if h.stateBytes > MaxStateBytes {
		return h, corrupt(path, 72, "the header declares %d bytes of state, but the limit is %d",
			h.stateBytes, MaxStateBytes)
	}
	return h, nil
}

// footer is the decoded file footer. It summarizes the file's contents, and the reader checks its
// counts against the blocks while loading.
type footer struct {
	blocks    uint64
	entries   uint64
	expired   uint64 // entries omitted because they had expired
	fileBytes uint64
	bodyBytes uint64 // after decompression
	headerCRC uint32
	chain     uint32 // CRC of all the block CRCs
}

func (f *footer) encode() []byte { return encodeFields(footerMagic, footerBytes, f.fields()) }

func (f *footer) fields() []any {
	return []any{&f.blocks, &f.entries, &f.expired, &f.fileBytes, &f.bodyBytes, &f.headerCRC, &f.chain}
}

// decodeFooter decodes and validates the last footerBytes of a file with the given size and header.
func decodeFooter(path string, b []byte, size int64, h *header) (footer, error) {
	var f footer
	off := size - footerBytes
	if [8]byte(b[:8]) != footerMagic {
		return f, corrupt(path, off, "no footer at the end of the %d-byte file: it was "+
			"truncated or overwritten", size)
	}
	if got, want := le.Uint32(b[footerCRCOff:]), crc32.Checksum(b[:footerCRCOff], castagnoli); got != want {
		return f, corrupt(path, off+footerCRCOff, "footer checksum is %08x, computed %08x", got, want)
	}
	decodeFields(b, f.fields())
	switch {
	case f.fileBytes != uint64(size):
		return f, corrupt(path, off+32, "the footer declares %d bytes, but the file has %d", f.fileBytes, size)
	case f.headerCRC != h.crc:
		return f, corrupt(path, off+48, "the footer does not match the header: it belongs to another file")
	// The remaining checks bound the entry count by the file size, and with it the memory that a
	// caller allocates for the entries.
	case f.blocks > uint64(off-headerBytes)/blockHeaderBytes:
		return f, corrupt(path, off+8, "%d blocks cannot fit in %d bytes", f.blocks, size)
	case f.bodyBytes > f.blocks*MaxBlockBytes:
		return f, corrupt(path, off+40, "%d bytes cannot fit in %d blocks", f.bodyBytes, f.blocks)
	case f.bodyBytes < uint64(h.stateBytes):
		return f, corrupt(path, off+40, "%d bytes of state cannot fit in %d bytes", h.stateBytes, f.bodyBytes)
	case f.entries > (f.bodyBytes-uint64(h.stateBytes))/minEntryBytes:
		return f, corrupt(path, off+16, "%d entries cannot fit in %d bytes, of which %d are state",
			f.entries, f.bodyBytes, h.stateBytes)
	}
	return f, nil
}
