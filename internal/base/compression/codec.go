package compression

import (
	"encoding/binary"
	"fmt"

	"github.com/klauspost/compress/s2"
)

const (
	// MinValueBytes and MaxValueBytes are the sizes of the shortest and the longest value that a Codec compresses.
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

// New returns a codec that needs no dictionary file.
func New() *Codec {
	// S2's encoder without a dictionary gives different results with and without assembly. The dictionary encoder
	// does not, so replicas on different processors need the same memory.
	return &Codec{dict: s2.MakeDict(make([]byte, s2.MinDictSize), nil)}
}

// EncodeBufferLen returns the size of the buffer that Encode needs for a value of n bytes.
func EncodeBufferLen(n int) int { return binary.MaxVarintLen32 + s2.MaxEncodedLen(n) }

// Encode compresses value into buffer, which must hold EncodeBufferLen(len(value)) bytes, and returns the start of
// buffer. The result depends only on the value and the dictionary:
//
//	length of the padding, uvarint │ S2 block │ padding
func (c *Codec) Encode(buffer, value []byte) []byte {
	block := c.dict.Encode(buffer[binary.MaxVarintLen32:], value)
	padding := max(len(value)/MaxRatio-len(block), 0)
	result := binary.AppendUvarint(buffer[:0], uint64(padding))
	result = append(result, block...)
	return append(result, make([]byte, padding)...)
}

// blockOf returns the S2 block in a result of Encode.
func blockOf(stored []byte) []byte {
	padding, size := binary.Uvarint(stored)
	return stored[size : len(stored)-int(padding)]
}

// Eligible reports whether a value of n bytes is worth an attempt to compress it.
func Eligible(n int) bool { return n >= MinValueBytes && n <= MaxValueBytes }

// SavesEnough reports whether a value should be stored in its compressed form, which must save a fifth.
func SavesEnough(stored, plain int) bool { return stored <= plain-plain/5 }

// DecodedLen returns the plain size of a result of Encode, without decompressing it.
func DecodedLen(stored []byte) int {
	n, _ := s2.DecodedLen(blockOf(stored))
	return n
}

// Decode decompresses a result of Encode into buffer, which must hold DecodedLen(stored) bytes. Compressed values
// never leave the process, so invalid input means that memory is corrupt, and Decode panics.
func (c *Codec) Decode(buffer, stored []byte) {
	if _, err := c.dict.Decode(buffer, blockOf(stored)); err != nil {
		panic(fmt.Sprint("compression: a value in memory is corrupt: ", err))
	}
}
