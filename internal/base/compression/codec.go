package compression

import (
	"encoding/binary"
	"fmt"

	"github.com/klauspost/compress/s2"
)

const (
	// MinValueBytes and MaxValueBytes bound the size of the values that are eligible for
	// compression.
	MinValueBytes = 96
	MaxValueBytes = 256 << 10

	// MaxRatio is the highest ratio of a value's plain size to its compressed size. Shorter results are padded, so
	// that the stored size of a value bounds the memory that decompressing it needs.
	MaxRatio = 16
)

// A Codec compresses and decompresses values with one dictionary. It is immutable and safe for concurrent use.
type Codec struct {
	dict *s2.Dict
}

// New returns a codec for use when no dictionary is configured.
func New() *Codec {
	// Use a dummy dictionary. S2's plain encoder produces different output in its assembly and pure
	// Go implementations, but its dictionary encoder does not. This ensures that replicas on
	// different CPU architectures use the same amount of memory.
	return &Codec{dict: s2.MakeDict(make([]byte, s2.MinDictSize), nil)}
}

// EncodeBufferLen returns the size of the buffer that Encode needs for a value of n bytes. It
// includes generous spare space, so that a faulty encoder that exceeds its own bound does not
// overwrite other memory.
func EncodeBufferLen(n int) int {
	spare := min(n, MaxValueBytes) + 1<<10
	return binary.MaxVarintLen32 + s2.MaxEncodedLen(n) + spare
}

// Encode compresses value into buffer, which must hold EncodeBufferLen(len(value)) bytes, and
// returns the prefix of buffer that it filled. The result depends only on the value and the
// dictionary, and has this layout:
//
//	padding length (uvarint) │ S2 block │ padding
//
// Encode cannot fail. If the value is longer than MaxValueBytes or the encoder panics, the block
// contains the uncompressed value.
func (c *Codec) Encode(buffer, value []byte) []byte {
	return encodeWith(func(dst []byte) []byte { return c.dict.Encode(dst, value) }, buffer, value)
}

// encodeWith implements Encode. encoder writes the S2 block for value to dst and returns it.
func encodeWith(encoder func(dst []byte) []byte, buffer, value []byte) []byte {
	// The padding length is not known until the block has been encoded. Leave space for the longest
	// prefix, and move the block down afterward.
	dst := buffer[binary.MaxVarintLen32:]
	var block []byte
	if len(value) <= MaxValueBytes {
		block = Try(encoder, dst)
	}
	if block == nil || len(block) > s2.MaxEncodedLen(len(value)) {
		block = appendLiteralBlock(dst[:0], value)
	}
	padding := max(len(value)/MaxRatio-len(block), 0)
	result := binary.AppendUvarint(buffer[:0], uint64(padding))
	result = append(result, block...)
	return append(result, make([]byte, padding)...)
}

// Try returns encoder(dst), or nil if the encoder panics. Every replica compresses the same data, and
// does so again after a restart, so a bug in an encoder must not stop the process.
func Try(encoder func(dst []byte) []byte, dst []byte) (block []byte) {
	defer func() { _ = recover() }()
	return encoder(dst)
}

// EncodeBlock is like s2.Encode, but cannot fail: if the encoder panics, the block contains the
// uncompressed content. It reuses buffer if that has enough capacity.
func EncodeBlock(buffer, content []byte) []byte {
	return encodeBlockWith(s2.Encode, buffer, content)
}

func encodeBlockWith(encoder func(dst, src []byte) []byte, buffer, content []byte) []byte {
	if len(content) == 0 {
		return append(buffer[:0], 0) // only the length
	}
	if need := EncodeBufferLen(len(content)); cap(buffer) < need {
		buffer = make([]byte, need)
	}
	block := Try(func(dst []byte) []byte { return encoder(dst, content) }, buffer[:cap(buffer)])
	if block == nil {
		return appendLiteralBlock(buffer[:0], content)
	}
	return block
}

// appendLiteralBlock appends an S2 block that contains value, which must not be empty, as a single
// literal.
func appendLiteralBlock(dst, value []byte) []byte {
	const literalTag = 63 << 2 // followed by the literal's length minus one, in four bytes
	dst = binary.AppendUvarint(dst, uint64(len(value)))
	dst = binary.LittleEndian.AppendUint32(append(dst, literalTag), uint32(len(value)-1))
	return append(dst, value...)
}

// blockOf returns the S2 block within an encoded value.
func blockOf(stored []byte) []byte {
	padding, size := binary.Uvarint(stored)
	return stored[size : len(stored)-int(padding)]
}

// Eligible reports whether it is worth trying to compress a value of n bytes.
func Eligible(n int) bool { return n >= MinValueBytes && n <= MaxValueBytes }

// SavesEnough reports whether a value should be stored compressed, given its compressed and plain
// sizes. Compression must save at least 20%.
func SavesEnough(stored, plain int) bool { return stored <= plain-plain/5 }

// DecodedLen returns the original size of an encoded value without decompressing it.
func DecodedLen(stored []byte) int {
	n, _ := s2.DecodedLen(blockOf(stored))
	return n
}

// Decode decompresses an encoded value into buffer, which must hold DecodedLen(stored) bytes. It
// panics if the input is invalid. Compressed values never leave the process, so invalid input can
// only mean memory corruption.
func (c *Codec) Decode(buffer, stored []byte) {
	if _, err := c.dict.Decode(buffer, blockOf(stored)); err != nil {
		panic(fmt.Sprint("compression: a value in memory is corrupt: ", err))
	}
}
