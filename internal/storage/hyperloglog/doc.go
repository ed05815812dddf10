// Package hyperloglog implements the data structure behind PFADD, PFCOUNT and PFMERGE. It estimates
// the number of distinct elements in a set using at most 12 KiB, with a standard error of 0.81%.
//
//	v := hyperloglog.New()
//	v, changed, err := hyperloglog.Add(v, []byte("user 1"))
//	n, err := hyperloglog.Count(v)
//
// Add returns a new value. To modify a dense value in place, use Raise.
//
// The algorithm is HyperLogLog (Flajolet et al., 2007) with 2^14 registers. Each element hashes to
// a register and a rank, and a register stores the highest rank that it has seen. The estimator is
// algorithm 6 from Ertl, "New cardinality estimation algorithms for HyperLogLog sketches" (2017),
// which does not need a correction for small cardinalities.
//
// # Layout
//
// Values use the same layout as in Redis, so they can be moved between the two servers as strings:
//
//	offset  size
//	0       4     HYLL
//	4       1     encoding: 0 for dense, 1 for sparse
//	5       3     unused
//	8       8     cached estimate, little-endian; stale if the highest bit is set
//	16      ...   registers
//
//	dense   16384 registers of 6 bits, packed starting at the lowest bit of each byte
//	sparse  runs of equal registers:
//	        00nnnnnn            n+1 registers are 0
//	        01nnnnnn nnnnnnnn   n+1 registers are 0
//	        1vvvvvnn            n+1 registers are v+1
//
// A sparse value is converted to dense when a register exceeds 32, or when its registers take more
// than about 3000 bytes.
//
// # Limitations
//
// Count does not cache its estimate in the value, because reads never modify data. It does use an
// estimate that Redis has cached. Estimates is a cache outside the values.
package hyperloglog
