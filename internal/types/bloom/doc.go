// Package bloom has the commands BF.* on Bloom filters.
//
// A Bloom filter answers "was this item added?" with "no" or "probably", from a few bits for each
// item (Bloom, 1970). To add an item, it sets the bits at k positions that the item's hash
// determines. A filter that is full gets another layer with a larger capacity and half the error
// rate, so the rates of all layers add up to less than the requested one (Almeida and others,
// Scalable Bloom Filters, 2007). A query looks into each layer. An item is added to the last one.
//
// The hash, the positions and the sizes are those of Redis 8. So filters move between the two
// servers by DUMP, BF.SCANDUMP and snapshot files.
//
// # Blob
//
// A filter is one blob, of which commands read and change only the bytes that they need (store.Blob).
// Numbers are little-endian.
//
//	header | descriptor, bits | descriptor, bits | …
//
//	header       items u64 | layers u32 | options u32 | expansion u32
//	descriptor   bytes u64 | bits u64 | items u64 | error rate f64 | bits per item f64 |
//	             hashes u32 | capacity u64 | log2 of the bits that are used u8 (0: all are)
//
// The first chunk of BF.SCANDUMP is the header with all descriptors.
//
// # Limits
//
// The size that BF.INFO shows is at most max-value-bytes. New layers count against memory-limit, and
// the positions that a command may visit against work-limit. A command checks both before it changes
// anything.
//
// # Left out
//
// Filters with a hash of 32 bits, from before version 2 of Redis's module, are refused.
package bloom
