package snapshot

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

var le = binary.LittleEndian

// The layout is drawn in doc.go.
const (
	formatVersion = 1

	metaRaft = 1 << 0 // flag: Meta.Raft

	headerBytes      = 128
	headerCRCOff     = headerBytes - 4
	footerBytes      = 64
	footerCRCOff     = footerBytes - 4
	blockHeaderBytes = 20

	// blockTargetBytes is the size at which a block is closed. It is large enough that the cost of a header
	// and a write(2) per entry is negligible, and small enough that the block stays in the processor's
	// cache until it is compressed and written.
	blockTargetBytes = 128 << 10

	// MaxBlockBytes is the largest body of a block, both stored and decoded. It is also the most that a
	// reader allocates because of a length field.
	MaxBlockBytes = 1 << 20

	// MaxEntryBytes is the largest encoding of one entry. The entry's buffer grows with the bytes received,
	// so this is a plausibility check, not a memory limit.
	MaxEntryBytes = 2 << 30

	// MaxStateBytes is the largest Meta.State. It has space for the stored replies of sessions.
	MaxStateBytes = 1<<31 - 2
)

var (
	headerMagic = [8]byte{'V', 'e', 'g', 'a', 'S', 'n', 'a', 'p'}
	footerMagic = [8]byte{'V', 'E', 'G', 'A', 'S', 'E', 'N', 'D'}
)

// castagnoli is hardware-assisted on amd64 and arm64. Never written to.
var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Meta identifies a snapshot: its group, its index, and the data directory it belongs to.
type Meta struct {
	Group     uint32
	Term      uint64
	Index     uint64 // the snapshot contains the effect of all log records of the group up to this index
	Timestamp int64  // the group's log time at Index, unix ms
	Entries   uint64 // in the file; Write ignores it

	// Raft is true if the replica belonged to a Raft group with several members. A start needs to know this
	// before it reads the log, whose first records with this information may have been truncated: entries
	// of such a group are not committed merely because they are in the log.
	Raft bool

	Partitions uint32   // partitions of the data directory; it decides which slots belong to a partition
	Cluster    [16]byte // id of the cluster

	// State is the replicated state of the group besides its entries, for example its members. It is opaque
	// here, at most MaxStateBytes long, and nil if there is none. Functions that read only headers and
	// footers ([List], the check of [Receive]) leave it nil.
	State []byte
	// KeepExpired lets Write keep entries that have expired. It is not stored.
	KeepExpired bool
}

// header is Meta as stored at the beginning of the file, and the checksum that connects every block and the
// footer to this file.
type header struct {
	Meta
	version    uint32
	created    int64  // wall clock, unix ms
	stateBytes uint32 // length of State, which may not have been read yet
	crc        uint32
}

// fields lists the fields after the magic bytes, in the order of the file. flags stands for Raft.
func (h *header) fields(flags *uint32) []any {
	return []any{
		&h.version, &h.Group, &h.Term, &h.Index, &h.Timestamp, &h.Partitions, flags, &h.Cluster, &h.created, &h.stateBytes,
	}
}

// encodeFields returns a header or a footer of size bytes: magic, fields, zeros and a checksum.
func encodeFields(magic [8]byte, size int, fields []any) []byte {
	b := magic[:]
	for _, field := range fields {
		b, _ = binary.Append(b, binary.LittleEndian, field) // all have a fixed size
	}
	b = append(b, make([]byte, size-4-len(b))...)
	return le.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// decodeFields reads the fields of a header or a footer.
func decodeFields(b []byte, fields []any) {
	r := bytes.NewReader(b[len(headerMagic):])
	for _, field := range fields {
		_ = binary.Read(r, binary.LittleEndian, field) // b has space for all
	}
}

// encode also sets crc.
func (h *header) encode() []byte {
	var flags uint32
	if h.Raft {
		flags = metaRaft
	}
	b := encodeFields(headerMagic, headerBytes, h.fields(&flags))
	h.crc = le.Uint32(b[headerCRCOff:])
	return b
}

// decodeHeader decodes the first headerBytes of a file. It verifies the checksum before the version, so
// that a flipped bit in the version field is reported as damage and not as a newer version.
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
		return h, corrupt(path, 72, "the header says %d bytes of state, the limit is %d", h.stateBytes, MaxStateBytes)
	}
	return h, nil
}

// footer is the expected content of the file. Each count is checked while loading.
type footer struct {
	blocks    uint64
	entries   uint64
	expired   uint64 // entries left out because they had expired
	fileBytes uint64
	bodyBytes uint64 // decoded
	headerCRC uint32
	chain     uint32 // over all blocks' CRCs
}

func (f *footer) encode() []byte { return encodeFields(footerMagic, footerBytes, f.fields()) }

func (f *footer) fields() []any {
	return []any{&f.blocks, &f.entries, &f.expired, &f.fileBytes, &f.bodyBytes, &f.headerCRC, &f.chain}
}

// decodeFooter decodes the last footerBytes of a file with the given size and header.
func decodeFooter(path string, b []byte, size int64, h *header) (footer, error) {
	var f footer
	off := size - footerBytes
	if [8]byte(b[:8]) != footerMagic {
		return f, corrupt(path, off, "no footer at the end of %d bytes: the file is cut short or overwritten", size)
	}
	if got, want := le.Uint32(b[footerCRCOff:]), crc32.Checksum(b[:footerCRCOff], castagnoli); got != want {
		return f, corrupt(path, off+footerCRCOff, "footer checksum is %08x, computed %08x", got, want)
	}
	decodeFields(b, f.fields())
	switch {
	case f.fileBytes != uint64(size):
		return f, corrupt(path, off+32, "footer says %d bytes, the file has %d", f.fileBytes, size)
	case f.headerCRC != h.crc:
		return f, corrupt(path, off+48, "footer belongs to another file's header")
	// This check limits the number of entries, and so the memory that a caller allocates for them, by the
	// size of the file.
	case f.blocks > uint64(off-headerBytes)/blockHeaderBytes:
		return f, corrupt(path, off+8, "%d blocks cannot fit in %d bytes", f.blocks, size)
	case f.bodyBytes > f.blocks*MaxBlockBytes:
		return f, corrupt(path, off+40, "%d bytes cannot fit in %d blocks", f.bodyBytes, f.blocks)
	case f.bodyBytes < uint64(h.stateBytes):
		return f, corrupt(path, off+40, "%d bytes of state cannot fit in %d bytes", h.stateBytes, f.bodyBytes)
	case f.entries > (f.bodyBytes-uint64(h.stateBytes))/minEntryBytes:
		return f, corrupt(path, off+16, "%d entries cannot fit in %d bytes, %d of them state",
			f.entries, f.bodyBytes, h.stateBytes)
	}
	return f, nil
}
