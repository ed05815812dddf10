package hyperloglog

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
)

// This file merges HyperLogLogs and estimates their cardinality. A HyperLogLog has 16384 registers.
// Each element hashes to one register and to a rank, which is k with probability 2^-k, and the
// register stores the highest rank seen. High ranks therefore indicate many distinct elements.
// Merging takes the maximum of each register, and the estimate is computed from a histogram of the
// ranks.
//
// After its header, a dense value packs the registers into 6 bits each. A sparse value is a list of
// runs, each of which stands for n consecutive registers with the same rank.

// ranks holds all the registers of a value, unpacked to one byte each.
type ranks [registers]uint8

// These masks are used to pack eight registers in a 64-bit word.
const (
	low12 = 0x00000fff_00000fff   // two registers in each half
	low6  = 0x003f_003f_003f_003f // one register in each quarter
)

// ranksOf returns the registers for the union of the given sparse values.
func ranksOf(values ...[]byte) (*ranks, error) {
	all := new(ranks)
	for _, v := range values {
		if err := eachRank(v, func(i int, rank uint8) { all[i] = max(all[i], rank) }); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// eachRank calls visit for each register of the sparse value v that is not zero.
func eachRank(v []byte, visit func(index int, rank uint8)) error {
	i := 0
	for r := runAt(v, header); r.at < len(v); r = runAt(v, r.at+r.size) {
		if r.n == 0 || i+r.n > registers {
			return ErrCorrupt
		}
		for j := i; r.rank > 0 && j < i+r.n; j++ {
			visit(j, r.rank)
		}
		i += r.n
	}
	if i != registers {
		return ErrCorrupt
	}
	return nil
}

// raiseDense sets each register of dst to the maximum of itself and the corresponding register of src.
// Both values must be dense. It compares 32 registers at a time, which it treats as one number of three
// words, because some registers straddle two words.
func raiseDense(dst, src []byte) {
	// These masks select the top bit of each register.
	const top0, top1, top2 = 0x08208208_20820820, 0x20820820_82082082, 0x82082082_08208208
	le := binary.LittleEndian
	for at := header; at < denseBytes; at += 24 {
		x, y := (*[24]byte)(dst[at:at+24]), (*[24]byte)(src[at:at+24])
		a0, b0 := le.Uint64(x[0:]), le.Uint64(y[0:])
		a1, b1 := le.Uint64(x[8:]), le.Uint64(y[8:])
		a2, b2 := le.Uint64(x[16:]), le.Uint64(y[16:])
		// A register's top bit survives this subtraction if its low five bits are at least as high in
		// a as in b.
		low0, borrow := bits.Sub64(a0|top0, b0&^top0, 0)
		low1, borrow := bits.Sub64(a1|top1, b1&^top1, borrow)
		low2, _ := bits.Sub64(a2|top2, b2&^top2, borrow)
		// That decides the comparison unless the top bits of a and b differ.
		keep0 := choose(a0^b0, a0, low0) & top0
		keep1 := choose(a1^b1, a1, low1) & top1
		keep2 := choose(a2^b2, a2, low2) & top2
		// Extend each top bit over the rest of its register: 100000 - 000001 is 011111.
		rest0, borrow := bits.Sub64(keep0, keep0>>5|keep1<<59, 0)
		rest1, borrow := bits.Sub64(keep1, keep1>>5|keep2<<59, borrow)
		rest2, _ := bits.Sub64(keep2, keep2>>5, borrow)
		le.PutUint64(x[0:], choose(keep0|rest0, a0, b0))
		le.PutUint64(x[8:], choose(keep1|rest1, a1, b1))
		le.PutUint64(x[16:], choose(keep2|rest2, a2, b2))
	}
}

// choose returns the bits of a where mask is set, and the bits of b elsewhere.
func choose(mask, a, b uint64) uint64 { return b ^ (a^b)&mask }

// Merge returns the union of the given values, all of which must pass Check. The result is dense if
// any input is dense.
func Merge(values ...[]byte) ([]byte, error) {
	first := slices.IndexFunc(values, IsDense)
	if first < 0 {
		all, err := ranksOf(values...)
		if err != nil {
			return nil, err
		}
		if v := newSparse(all); v != nil {
			return v, nil
		}
		return newDense(all), nil
	}
	union := slices.Clone(values[first])
	copy(union, denseHeader)
	raise := func(index int, rank uint8) {
		if at, part, raised := raiseRegister(union, index, rank); raised {
			copy(union[at:], part[:])
		}
	}
	for i, v := range values {
		if !IsDense(v) {
			if err := eachRank(v, raise); err != nil {
				return nil, err
			}
		} else if i != first {
			raiseDense(union, v)
		}
	}
	return union, nil
}

// denseHeader is the header of a dense value without a cached estimate.
const denseHeader = "HYLL\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80"

// newDense encodes the registers as a dense value. It packs eight registers into six bytes at a
// time.
func newDense(all *ranks) []byte {
	v := make([]byte, denseBytes+2) // the last 8-byte store overruns by two bytes
	copy(v, denseHeader)
	for i := 0; i < registers; i += 8 {
		eight := binary.LittleEndian.Uint64(all[i:])
		// Join pairs of registers into 12 bits, and pairs of those into 24 bits. The store then
		// joins the two halves into 48 bits.
		eight = eight&low6 | eight>>8&low6<<6
		eight = eight&low12 | eight>>16&low12<<12
		binary.LittleEndian.PutUint64(v[header+i/4*3:], eight&0xffffff|eight>>32<<24)
	}
	return v[:denseBytes]
}

// newSparse encodes the registers as a sparse value. It returns nil if they require the dense
// encoding.
func newSparse(all *ranks) []byte {
	v := New()[:header]
	for i := 0; i < registers; {
		rank := all[i]
		n := 1
		// Only runs of zeros can exceed the maximum run length.
		for i+n < registers && all[i+n] == rank && (rank == 0 || n < maxRunLen) {
			n++
		}
		v = appendRun(v, n, rank)
		if rank > maxSparseRank || len(v) > maxSparseLen {
			return nil
		}
		i += n
	}
	return v
}

// fourAt returns registers i through i+3 of a dense value, with the first in the lowest bits. i
// must be a multiple of 4.
func fourAt(v []byte, i int) uint32 {
	// Four 6-bit registers occupy three bytes.
	b := v[header+i/4*3:][:3]
	return uint32(b[0]) | uint32(b[1])<<8 | uint32(b[2])<<16
}

// Count estimates the number of distinct elements in the union of the given values, all of which
// must pass Check.
func Count(values ...[]byte) (uint64, error) {
	if len(values) != 1 {
		union, err := Merge(values...)
		if err != nil {
			return 0, err
		}
		return Count(union)
	}
	v := values[0]
	// Use the estimate that is cached in the header, if it is still valid.
	if v[StaleAt]&StaleBit == 0 {
		return binary.LittleEndian.Uint64(v[offCount:]), nil
	}
	var h histogram
	err := h.count(v)
	return h.estimate(), err
}

// histogram holds the number of registers with each rank.
type histogram [64]int

// count adds the registers of v to the histogram.
func (h *histogram) count(v []byte) error {
	if IsDense(v) {
		// Alternate between two histograms, so that an increment rarely has to wait for the
		// previous store to the same counter.
		var odd histogram
		for i := 0; i < registers; i += 4 {
			four := fourAt(v, i)
			h[four&63]++
			odd[four>>6&63]++
			h[four>>12&63]++
			odd[four>>18&63]++
		}
		for rank, n := range odd {
			h[rank] += n
		}
		return nil
	}
	total := 0
	for r := runAt(v, header); r.at < len(v); r = runAt(v, r.at+r.size) {
		if r.n == 0 {
			return ErrCorrupt
		}
		h[r.rank] += r.n
		total += r.n
	}
	if total != registers {
		return ErrCorrupt
	}
	return nil
}

// estimate implements algorithm 6 from Otmar Ertl, "New cardinality estimation algorithms for
// HyperLogLog sketches" (2017). The estimate is m²/(2 ln 2) divided by z, the sum of 2^-rank over
// all m registers. The loop computes that sum by repeated halving, and sigma and tau replace the
// terms for the lowest and highest ranks.
//
// The explicit float64 conversions prevent fused multiply-add operations, which would produce
// different results on different processors.
func (h *histogram) estimate() uint64 {
	const m = registers
	z := m * tau(float64(m-h[rankBits+1])/m)
	for rank := rankBits; rank >= 1; rank-- {
		z = float64(z+float64(h[rank])) * 0.5
	}
	z += float64(m * sigma(float64(h[0])/m))
	return uint64(math.Round(m * m / (2 * math.Ln2) / z))
}

// sigma computes the series σ(x) from Ertl's paper, which corrects for registers that are still
// zero. It adds terms until the sum stops changing.
func sigma(x float64) float64 {
	if x == 1 {
		return math.Inf(1)
	}
	y := 1.0
	z := x
	for prev := -1.0; prev != z; y += y {
		x *= x
		prev = z
		z += float64(x * y)
	}
	return z
}

// tau computes the series τ(x) from Ertl's paper, which corrects for registers that have reached
// the maximum rank.
func tau(x float64) float64 {
	if x == 0 || x == 1 {
		return 0
	}
	y := 1.0
	z := 1 - x
	for prev := -1.0; prev != z; {
		x = math.Sqrt(x)
		prev = z
		y *= 0.5
		z -= float64(float64((1-x)*(1-x)) * y)
	}
	return z / 3
}
