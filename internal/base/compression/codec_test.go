package compression

import (
	"bytes"
	"testing"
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
