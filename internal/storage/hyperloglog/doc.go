// Package hyperloglog estimates how many different elements were added to a value of at most
// 12 KiB. The standard error is 0.81 %.
//
//	v := hyperloglog.New()
//	v, changed, err := hyperloglog.Add(v, []byte("user 1"))
//	n, err := hyperloglog.Count(v)
//
// Add returns a new value. To change a dense value in place, use Raise.
//
// The algorithm is HyperLogLog (Flajolet et al., 2007) with 2^14 registers. The estimate is that of
// Ertl, New cardinality estimation algorithms for HyperLogLog sketches (2017), algorithm 6: it
// needs no correction for small numbers.
//
// # Layout
//
// A value has the layout of Redis, so it can move between the servers as a string:
//
//	offset  size
//	0       4     HYLL
//	4       1     encoding: 0 dense, 1 sparse
//	5       3     unused
//	8       8     the last estimate, little-endian. Highest bit set: registers have changed since then
//	16      ...   registers
//
//	dense   16384 registers of 6 bits; the lowest bits of a byte come first
//	sparse  runs of equal registers:
//	        00nnnnnn            n+1 registers are 0
//	        01nnnnnn nnnnnnnn   n+1 registers are 0
//	        1vvvvvnn            n+1 registers are v+1
//
// A sparse value becomes dense when a register exceeds 32, or when its registers need more than
// about 3000 bytes.
//
// # Left out
//
// Count does not store its estimate, because reads do not change data. It uses one that Redis has stored.
package hyperloglog
