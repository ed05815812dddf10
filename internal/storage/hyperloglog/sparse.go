package hyperloglog

import "slices"

// A run is a sequence of n consecutive registers with the same rank. A HyperLogLog has 16384
// registers, each of which stores a small number, the highest rank among the elements that hashed
// to it. In a small set, most registers are 0, so the sparse encoding saves space over the dense
// one (6 bits per register) by storing a list of runs, each in one of these forms:
//
//	00nnnnnn            n+1 registers are 0
//	01nnnnnn nnnnnnnn   n+1 registers are 0
//	1vvvvvnn            n+1 registers are v+1
//
// For example, an empty value is one run of 16384 zeros, encoded as 7f ff. Setting register 2 to
// rank 3 splits it into 01 (two zeros), 88 (one register of rank 3) and 7f fc (16381 zeros).
type run struct {
	at, size int // offset and length of the run's encoding
	n        int
	rank     uint8
}

// runAt decodes the run at offset at. The result has n == 0 if there is no complete run there.
func runAt(v []byte, at int) run {
	if at >= len(v) {
		return run{at: at}
	}
	switch b := v[at]; {
	// The three cases decode 1vvvvvnn, 00nnnnnn and 01nnnnnn nnnnnnnn, in that order.
	case b&0x80 != 0:
		return run{at, 1, int(b&3) + 1, b>>2&31 + 1}
	case b&0x40 == 0:
		return run{at, 1, int(b) + 1, 0}
	case at+1 < len(v):
		return run{at, 2, int(b&0x3f)<<8 + int(v[at+1]) + 1, 0}
	}
	return run{at: at}
}

const (
	maxSparseRank = 32 // highest rank that a run can encode
	maxRunLen     = 4  // longest run of nonzero registers
)

// appendRun appends a run of n registers with the given rank. Only a run of zeros may be longer
// than maxRunLen.
func appendRun(v []byte, n int, rank uint8) []byte {
	switch {
	case n == 0:
		return v
	case rank > 0:
		return append(v, 0x80|(rank-1)<<2|byte(n-1))
	case n <= 64:
		return append(v, byte(n-1))
	}
	return append(v, 0x40|byte((n-1)>>8), byte(n-1))
}

// setSparse raises the register at index to rank. It returns a new value, which may be dense, or
// nil if the register is already at least that high.
func setSparse(v []byte, index int, rank uint8) ([]byte, error) {
	// Find the run r that contains index. first is the first register in r, and prevOffset is the
	// offset of the preceding run.
	prevOffset := header
	r := runAt(v, header)
	first := 0
	for ; first+r.n <= index; r = runAt(v, r.at+r.size) {
		if r.n == 0 {
			return nil, ErrCorrupt
		}
		prevOffset = r.at
		first += r.n
	}
	if r.rank >= rank {
		return nil, nil
	}
	if rank > maxSparseRank {
		return setInDense(v, index, rank)
	}
	// Split r into the registers before index, the register itself and those after it.
	// At most, that takes two runs of zeros of two bytes each, with one byte between them.
	var scratch [5]byte
	parts := appendRun(scratch[:0], index-first, r.rank)
	parts = appendRun(parts, 1, rank)
	parts = appendRun(parts, first+r.n-1-index, r.rank)
	if growth := len(parts) - r.size; growth > 0 && len(v)+growth > maxSparseLen {
		return setInDense(v, index, rank)
	}
	result := make([]byte, 0, len(v)+len(parts)-r.size)
	result = append(append(append(result, v[:r.at]...), parts...), v[r.at+r.size:]...)
	return joinRuns(result, prevOffset, r.at+len(parts)), nil
}

// setInDense converts the sparse value v to the dense encoding and sets the register at index to
// rank.
func setInDense(v []byte, index int, rank uint8) ([]byte, error) {
	all, err := ranksOf(v)
	if err != nil {
		return nil, err
	}
	all[index] = rank
	return newDense(all), nil
}

// joinRuns merges adjacent runs that have the same rank and whose combined length fits in a single
// run. It examines the runs from offset at through the run at offset end.
func joinRuns(v []byte, at, end int) []byte {
	for at < end {
		a := runAt(v, at)
		b := runAt(v, at+a.size)
		if a.rank == 0 || a.rank != b.rank || a.n+b.n > maxRunLen {
			at += a.size
			continue
		}
		// Both runs are one byte long. Rewrite a with the combined length and delete b. Do not
		// advance, because the result may also merge with the next run.
		v[at] = 0x80 | (a.rank-1)<<2 | byte(a.n+b.n-1)
		v = slices.Delete(v, b.at, b.at+1)
		end--
	}
	return v
}
