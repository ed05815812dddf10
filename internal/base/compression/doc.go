// Package compression compresses stored values to save memory. It uses S2, an extension of Snappy.
// Each value is compressed separately, which leaves little repetition to exploit in a short value,
// so a [Codec] can also use a [Dictionary] of byte sequences that the values have in common.
//
// A caller compresses only values of a suitable size, and keeps the result only if it is
// sufficiently smaller:
//
//	codec := compression.New() // or dictionary.Codec()
//	if compression.Eligible(len(value)) {
//		buffer := make([]byte, compression.EncodeBufferLen(len(value)))
//		stored := codec.Encode(buffer, value)
//		if compression.SavesEnough(len(stored), len(value)) {
//			// Keep stored instead of value.
//		}
//	}
//
// The output is identical on every CPU architecture, so replicas use the same amount of memory.
// Compressed values never leave the process, and everything that replicas must agree on is computed
// from the plain values. A node may therefore store any value uncompressed, as it does if the encoder
// fails, without diverging from its peers.
package compression
