package wal

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
)

// This file encodes and decodes the contents of a segment, which is one file of the log. A segment
// starts with a header, followed by batches. Each batch is a run of records and a commit record
// that holds their checksum. See doc.go for the byte layout.

// Sizes and field offsets of the file format, which is described in doc.go.
const (
	formatVersion = 1

	headerBytes       = 4096
	headerMagic       = "VegaWAL\x00"
	headerOffVersion  = 8
	headerOffSegment  = 16
	headerOffCreated  = 24
	headerOffSalt     = 32
	headerOffChecksum = headerBytes - 4

	recordHeaderBytes = 24
	recordAlign       = 8

	commitBytes = 32
	// The marker exceeds FormatRecordBytes, so it cannot be mistaken for the length field of a
	// record.
	commitMarker     = 0xC0441770
	commitOffBytes   = 4
	commitOffSeq     = 8
	commitOffSynced  = 16
	commitOffHeadCRC = 24
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

var le = binary.LittleEndian

// recordSize returns the encoded size of a record with the given payload length, including its
// header and padding.
func recordSize(payload int) int64 {
	return recordHeaderBytes + alignUp(int64(payload), recordAlign)
}

// appendRecord appends the encoding of r to dst.
func appendRecord(dst []byte, r *Record) []byte {
	dst = le.AppendUint32(dst, uint32(len(r.Payload)))
	dst = le.AppendUint32(dst, r.Group)
	// The type and the term share one word, with the type in the low byte.
	dst = le.AppendUint64(dst, uint64(r.Type)|r.Term<<8)
	dst = le.AppendUint64(dst, r.Index)
	dst = append(dst, r.Payload...)
	for len(dst)%recordAlign != 0 {
		dst = append(dst, 0)
	}
	return dst
}

// decodeRecord decodes the record at the start of b and returns it with its encoded size. The
// caller must already have verified the batch's checksum. The payload aliases b.
func decodeRecord(b []byte) (r Record, size int64) {
	n := int(le.Uint32(b))
	// The type occupies the low byte of this word, and the term the other 56 bits.
	typeAndTerm := le.Uint64(b[8:])
	r = Record{
		Group:   le.Uint32(b[4:]),
		Type:    uint8(typeAndTerm),
		Term:    typeAndTerm >> 8,
		Index:   le.Uint64(b[16:]),
		Payload: b[recordHeaderBytes : recordHeaderBytes+n : recordHeaderBytes+n],
	}
	return r, recordSize(n)
}

// An identity ties checksums to one particular segment file. The same bytes fail verification at
// another offset, in another segment, or in an earlier file with the same name.
type identity struct {
	number uint64
	salt   uint64
	base   uint32 // checksum of number and salt, from which seed derives its values
}

func newIdentity(number, salt uint64) identity {
	var b [16]byte
	le.PutUint64(b[0:], number)
	le.PutUint64(b[8:], salt)
	return identity{number: number, salt: salt, base: crc32.Checksum(b[:], castagnoli)}
}

// seed returns the initial CRC value for bytes that begin at offset off. For fixed input, a CRC is
// a bijection of its initial value, so the same bytes never have the same checksum at two offsets
// of a segment.
func (id identity) seed(off int64) uint32 { return id.base ^ uint32(off/recordAlign) }

// commit is a decoded commit record.
type commit struct {
	bytes  uint32 // total size of the batch's records
	seq    uint64 // batch number; batches are numbered consecutively
	synced uint64 // number of the newest batch known to be durable when this one was written
}

// appendCommit appends the commit record to batch, which holds encoded records and will be written
// at offset off. See commit for the meaning of seq and synced.
func appendCommit(batch []byte, id identity, off int64, seq, synced uint64) []byte {
	n := len(batch)
	batch = le.AppendUint32(batch, commitMarker)
	batch = le.AppendUint32(batch, uint32(n))
	batch = le.AppendUint64(batch, seq)
	batch = le.AppendUint64(batch, synced)
	// The first checksum covers only the commit record, so that recovery can cheaply test any
	// offset for one. The second covers the whole batch.
	batch = le.AppendUint32(batch, crc32.Update(id.seed(off+int64(n)), castagnoli, batch[n:]))
	return le.AppendUint32(batch, crc32.Update(id.seed(off), castagnoli, batch))
}

// decodeCommit decodes b as the commit record at offset off and reports whether it is valid. It
// verifies only the commit record itself; use verifyBatch to verify the records before it.
func decodeCommit(b []byte, id identity, off int64) (commit, bool) {
	if len(b) < commitBytes || le.Uint32(b) != commitMarker {
		return commit{}, false
	}
	if le.Uint32(b[commitOffHeadCRC:]) != crc32.Update(id.seed(off), castagnoli, b[:commitOffHeadCRC]) {
		return commit{}, false
	}
	c := commit{
		bytes:  le.Uint32(b[commitOffBytes:]),
		seq:    le.Uint64(b[commitOffSeq:]),
		synced: le.Uint64(b[commitOffSynced:]),
	}
	// Batch numbers start at 1, and a batch can only confirm that earlier batches are durable.
	return c, c.seq > 0 && c.synced < c.seq
}

// verifyBatch reports whether the checksum of b matches. b is a whole batch, including its commit
// record, that was read from offset off.
func verifyBatch(b []byte, id identity, off int64) bool {
	if mutant.On(mutant.NoChecksum) {
		return true // injected bug: trust the commit record without checking the records
	}
	// The last four bytes hold the checksum of everything before them.
	end := len(b) - 4
	return le.Uint32(b[end:]) == crc32.Update(id.seed(off), castagnoli, b[:end])
}

// header is the decoded first block of a segment.
type header struct {
	identity
	created int64 // Unix time in milliseconds
}

// encode returns the header block, including its checksum.
func (h header) encode() []byte {
	b := make([]byte, headerBytes)
	copy(b, headerMagic)
	le.PutUint32(b[headerOffVersion:], formatVersion)
	le.PutUint64(b[headerOffSegment:], h.number)
	le.PutUint64(b[headerOffCreated:], uint64(h.created))
	le.PutUint64(b[headerOffSalt:], h.salt)
	le.PutUint32(b[headerOffChecksum:], crc32.Checksum(b[:headerOffChecksum], castagnoli))
	return b
}

// decodeHeader decodes and validates the first block of a segment file. number is the segment
// number in the file's name, which the header must match.
func decodeHeader(b []byte, file string, number uint64) (header, error) {
	corrupt := func(reason string) (header, error) {
		return header{}, &CorruptError{File: file, Reason: reason}
	}
	if len(b) < headerBytes {
		return corrupt(fmt.Sprintf("the file is only %d bytes long, too short for a header", len(b)))
	}
	if string(b[:len(headerMagic)]) != headerMagic {
		return corrupt("the file is not a log segment, or its header is corrupt")
	}
	if le.Uint32(b[headerOffChecksum:]) != crc32.Checksum(b[:headerOffChecksum], castagnoli) {
		return corrupt("the header's checksum does not match")
	}
	if v := le.Uint32(b[headerOffVersion:]); v != formatVersion {
		return header{}, fmt.Errorf(
			"%s: %w %d (this binary supports version %d): use the release that wrote the file, or a newer one",
			file, ErrVersion, v, formatVersion)
	}
	h := header{
		identity: newIdentity(le.Uint64(b[headerOffSegment:]), le.Uint64(b[headerOffSalt:])),
		created:  int64(le.Uint64(b[headerOffCreated:])),
	}
	if h.number != number {
		return corrupt(fmt.Sprintf("the header belongs to segment %d: the file was renamed or overwritten with "+
			"another segment", h.number))
	}
	return h, nil
}
