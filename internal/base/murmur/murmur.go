package murmur

import "encoding/binary"

// Hash64A returns the hash of b, computed with Austin Appleby's MurmurHash64A algorithm.
func Hash64A(b []byte, seed uint64) uint64 {
	// The multiplier m and the shift of 47 bits are fixed by the algorithm.
	const m = 0xc6a4a7935bd1e995
	h := seed ^ uint64(len(b))*m
	for ; len(b) >= 8; b = b[8:] {
		k := binary.LittleEndian.Uint64(b) * m
		h = (h ^ (k^k>>47)*m) * m
	}
	// Mix in the final one to seven bytes, padded with zeros.
	if len(b) > 0 {
		var last [8]byte
		copy(last[:], b)
		h = (h ^ binary.LittleEndian.Uint64(last[:])) * m
	}
	h = (h ^ h>>47) * m
	return h ^ h>>47
}
