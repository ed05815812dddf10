package compression

import (
	"bytes"
	"testing"

	"github.com/klauspost/compress/s2"
)

// This fuzz test checks that every value survives compression and decompression, and that no value
// shrinks by more than a factor of MaxRatio. That limit lets the server bound the memory needed to
// decompress a value from its stored size.
func FuzzCodec_DecodesWhatItEncodes(f *testing.F) {
	for _, repeats := range []uint16{0, 1, 100, 60_000} {
		f.Add([]byte("text"), repeats)
	}
	codec := New()
	f.Fuzz(func(t *testing.T, part []byte, repeats uint16) {
		// Repeating a short part yields highly compressible values, which Encode must pad to stay
		// within MaxRatio.
		value := bytes.Repeat(part[:min(len(part), 16)], int(repeats))
		stored := codec.Encode(make([]byte, EncodeBufferLen(len(value))), value)
		if len(stored)*MaxRatio < len(value) {
			t.Errorf("Encode compressed %d bytes to %d, which exceeds MaxRatio", len(value), len(stored))
		}
		plain := make([]byte, DecodedLen(stored))
		codec.Decode(plain, stored)
		if !bytes.Equal(plain, value) {
			t.Errorf("Decode returned %.40q, want %.40q", plain, value)
		}
	})
}

// The injected encoders write far beyond the size that the library promises to stay within.
func TestCodec_LeavesAValueUncompressedIfTheEncoderFails(t *testing.T) {
	for _, size := range []int{2, MinValueBytes, MaxValueBytes, MaxValueBytes + 1} {
		value := bytes.Repeat([]byte("v"), size)
		for _, panics := range []bool{false, true} {
			encoder := func(dst []byte) []byte {
				block := dst[:2*size+100]
				clear(block)
				if panics {
					panic("injected")
				}
				return block
			}
			stored := encodeWith(encoder, make([]byte, EncodeBufferLen(size)), value)
			plain := make([]byte, DecodedLen(stored))
			New().Decode(plain, stored)
			if !bytes.Equal(plain, value) || SavesEnough(len(stored), size) {
				t.Errorf("size %d, panics %v: stored %d bytes that decode to %.20q, want the uncompressed value",
					size, panics, len(stored), plain)
			}
		}
	}
}

func TestEncodeBlock_ReturnsAValidBlockEvenIfTheEncoderPanics(t *testing.T) {
	faulty := func(_, _ []byte) []byte { panic("injected") }
	for _, size := range []int{0, 1, 1000, MaxValueBytes + 1} {
		content := bytes.Repeat([]byte("v"), size)
		for _, block := range [][]byte{EncodeBlock(nil, content), encodeBlockWith(faulty, nil, content)} {
			if plain, err := s2.Decode(nil, block); err != nil || !bytes.Equal(plain, content) {
				t.Errorf("size %d: the block decodes to %.20q, %v; want the content", size, plain, err)
			}
		}
	}
}
