// Package bloom implements the Bloom filter type and its BF.* commands.
//
// A Bloom filter is a compact set that uses only a few bits per item (Bloom, 1970). A query reports
// either that an item was definitely not added or that it probably was. Adding an item sets the
// bits at k positions derived from the item's hash.
//
// A filter consists of one or more layers. When it is full, it gains a new layer with a larger
// capacity and half the error rate, so that the error rates of all layers add up to less than the
// requested rate (Almeida et al., Scalable Bloom Filters, 2007). A query checks every layer, and
// new items always go into the last layer.
//
// The hash function, bit positions and layer sizes match Redis 8, so filters can be moved between
// the two servers with DUMP, BF.SCANDUMP or snapshot files.
//
// # Storage format
//
// A filter is stored as a single blob (see store.Blob), and commands read and modify only the bytes
// that they need. The blob holds a header and then, for each layer, a descriptor and a bit array.
// All numbers are little-endian.
//
//	header | descriptor, bits | descriptor, bits | …
//
//	header       items u64 | layers u32 | options u32 | expansion u32
//	descriptor   bytes u64 | bits u64 | items u64 | error rate f64 | bits per item f64 |
//	             hashes u32 | capacity u64 | log2 of the number of bits used u8 (0 if all are used)
//
// The first chunk returned by BF.SCANDUMP consists of the header followed by all descriptors.
//
// # Limits
//
// The size reported by BF.INFO cannot exceed max-value-bytes. New layers count against
// memory-limit, and the bit positions that a command may visit count against work-limit. A command
// checks both before it modifies anything.
//
// # Not supported
//
// Filters that use a 32-bit hash, which predate version 2 of Redis's module, are rejected.
package bloom
