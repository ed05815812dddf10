package ring

// The hash functions in this file determine which node stores a key, so their results must never
// change between versions. That is why they are implemented here and pinned by golden tests.

const (
	fnvOffset = 0xcbf29ce484222325
	fnvPrime  = 0x100000001b3
)

// mix64 is the finalizer of SplitMix64 (Steele, Lea, Flood: Fast Splittable Pseudorandom Number Generators,
// 2014). It spreads the result of FNV over all 64 bits.
func mix64(x uint64) uint64 {
	x ^= x >> 30
	x *= 0xbf58476d1ce4e5b9
	x ^= x >> 27
	x *= 0x94d049bb133111eb
	return x ^ x>>31
}

// hashNode returns the FNV-1a hash of id, finalized with mix64.
func hashNode(id NodeID) uint64 {
	h := uint64(fnvOffset)
	for _, b := range id {
		h = (h ^ uint64(b)) * fnvPrime
	}
	return mix64(h)
}

// hashVirtual returns the position on the consistent hashing circle of a node's i-th virtual node.
// node is the result of hashNode. The multiplier is SplitMix64's increment, 2^64 divided by the
// golden ratio.
func hashVirtual(node uint64, i int) uint64 { return mix64(node + uint64(i)*0x9e3779b97f4a7c15) }

// hashPartition returns the position of partition p on the circle.
func hashPartition(p int) uint64 { return mix64(fnvOffset ^ (uint64(p) + 1)) }

// hashPair hashes a node together with a partition. It breaks ties among nodes or among partitions
// wherever the circle is not used (highest random weight hashing).
func hashPair(node uint64, p int) uint64 { return mix64(node ^ hashPartition(p)) }
