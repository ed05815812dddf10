package snapshot

import (
	"fmt"
	"hash/crc32"
)

// This file encodes block headers and computes block checksums. A block is the unit in which a
// snapshot file is compressed and verified. Its layout is described in doc.go.

const (
	kindEntries   = 1
	kindFirst     = 2 // first piece of an entry larger than a block
	kindContinued = 3
	kindState     = 4 // a piece of Meta.State

	codecStored = 0
	codecS2     = 1
)

// blockHeader is a decoded block header, excluding the checksum.
type blockHeader struct {
	kind    uint8
	codec   uint8
	stored  uint32 // length of the body as stored in the file
	decoded uint32
	entries uint32 // number of entries and collection parts that begin in the block
}

// checksummer computes the block checksums for one file. The scratch buffer is a field because a
// local array would escape to the heap for every block.
type checksummer struct {
	seed    uint32 // CRC of the file header
	chain   uint32 // running CRC of the block CRCs so far
	scratch [12]byte
}

// seal fills in the header, including the checksum, of a block whose body is at
// b[blockHeaderBytes:]. It also adds the block to the chain.
func (s *checksummer) seal(b []byte, h blockHeader, number uint64) {
	b[4] = h.kind
	b[5] = h.codec
	b[6] = 0
	b[7] = 0
	le.PutUint32(b[8:], h.stored)
	le.PutUint32(b[12:], h.decoded)
	le.PutUint32(b[16:], h.entries)
	le.PutUint32(b, s.block(b, number))
}

// block computes the CRC of block b, adds it to the chain and returns it. The CRC covers the file
// header's CRC, the block number, and everything in the block after the CRC field.
func (s *checksummer) block(b []byte, number uint64) uint32 {
	le.PutUint32(s.scratch[:], s.seed)
	le.PutUint64(s.scratch[4:], number)
	crc := crc32.Update(crc32.Update(0, castagnoli, s.scratch[:]), castagnoli, b[4:])
	le.PutUint32(s.scratch[:], crc)
	s.chain = crc32.Update(s.chain, castagnoli, s.scratch[:4])
	return crc
}

// decodeBlockHeader decodes and validates a block header. On success, both lengths are at most
// MaxBlockBytes. It does not verify the checksum.
func decodeBlockHeader(b []byte) (blockHeader, error) {
	h := blockHeader{
		kind:    b[4],
		codec:   b[5],
		stored:  le.Uint32(b[8:]),
		decoded: le.Uint32(b[12:]),
		entries: le.Uint32(b[16:]),
	}
	switch {
	case h.kind < kindEntries || h.kind > kindState:
		return h, fmt.Errorf("unknown block kind %d", h.kind)
	case h.codec > codecS2:
		return h, fmt.Errorf("unknown codec %d", h.codec)
	case b[6] != 0 || b[7] != 0:
		return h, fmt.Errorf("reserved bytes in the block header are % x, want zeros", b[6:8])
	case h.stored == 0 || h.stored > MaxBlockBytes || h.decoded == 0 || h.decoded > MaxBlockBytes:
		return h, fmt.Errorf("block lengths %d and %d are not both between 1 and %d",
			h.stored, h.decoded, MaxBlockBytes)
	case h.codec == codecStored && h.stored != h.decoded:
		return h, fmt.Errorf("uncompressed block has stored length %d but decoded length %d", h.stored, h.decoded)
	}
	return h, nil
}
