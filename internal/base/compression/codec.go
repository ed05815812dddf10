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

// EncodeBufferLen returns the size of the buffer that Encode needs for a value of n bytes.
func EncodeBufferLen(n int) int { return binary.MaxVarintLen32 + s2.MaxEncodedLen(n) }

// Encode compresses value into buffer, which must hold EncodeBufferLen(len(value)) bytes, and
// returns the prefix of buffer that it filled. The result depends only on the value and the
// dictionary, and has this layout:
//
//	padding length (uvarint) │ S2 block │ padding
func (c *Codec) Encode(buffer, value []byte) []byte {
	// The padding length is not known until the block has been encoded. Leave space for the longest
	// prefix, and move the block down afterward.
	block := c.dict.Encode(buffer[binary.MaxVarintLen32:], value)
	padding := max(len(value)/MaxRatio-len(block), 0)
	result := binary.AppendUvarint(buffer[:0], uint64(padding))
	result = append(result, block...)
	return append(result, make([]byte, padding)...)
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
