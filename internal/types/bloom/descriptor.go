package bloom

import (
	"math"
	"math/big"
	"math/bits"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

const (
	// filterOverhead and layerOverhead are the bytes charged to a filter and to each layer in
	// addition to the bit arrays. They are chosen so that a filter's size equals
	// rdb.ModuleValue.Bytes of its dump, which is the size that RESTORE checks.
	filterOverhead = 32
	layerOverhead  = 64

	// tighteningRatio is the ratio of a layer's error rate to the previous layer's.
	tighteningRatio = 0.5

	// A float64 error rate underflows to zero after 1,075 halvings, which bounds both the number of
	// layers and the number of hashes per layer in any filter built by commands.
	maxLayers = 1075
	maxHashes = 1075
	// maxCount bounds the numbers in an imported descriptor, so that sums and products of them
	// cannot overflow.
	maxCount = 1 << 40
)

// descriptor holds the decoded parameters of one layer. A scalable Bloom filter is a sequence of
// layers, each of which is an ordinary Bloom filter with a fixed capacity.
//
// The bytes and bits fields both give the size of the layer's bit array, and hashes is the number
// of bits that are set for each item. If log2 is nonzero, only the first 2^log2 bits are used.
type descriptor struct {
	bytes, bits, items, capacity uint64
	errorRate, bitsPerItem       float64
	hashes                       uint32
	log2                         uint8
}

func decodeDescriptor(b []byte) descriptor {
	return descriptor{
		bytes: u64(b, atBytes), bits: u64(b, atBits),
		items: u64(b, atItems), capacity: u64(b, atCapacity),
		errorRate:   math.Float64frombits(u64(b, atErrorRate)),
		bitsPerItem: math.Float64frombits(u64(b, atBitsPerItem)),
		hashes:      u32(b, atHashes), log2: b[atLog2],
	}
}

func (d *descriptor) append(dst []byte) []byte {
	errorRate := math.Float64bits(d.errorRate)
	bitsPerItem := math.Float64bits(d.bitsPerItem)
	for _, n := range [...]uint64{d.bytes, d.bits, d.items, errorRate, bitsPerItem} {
		dst = le.AppendUint64(dst, n)
	}
	dst = le.AppendUint32(dst, d.hashes)
	dst = le.AppendUint64(dst, d.capacity)
	return append(dst, d.log2)
}

// size returns the layer's contribution to summary.size.
func (d *descriptor) size() int64 { return layerOverhead + int64(d.bytes) }

// valid reports whether the descriptor, which comes from a client and is untrusted, describes a
// layer that commands can safely use.
func (d *descriptor) valid() bool {
	sizeOK := d.bytes > 0 && d.bytes <= maxCount && d.bits == 8*d.bytes
	countsOK := d.capacity > 0 && d.capacity <= maxCount && d.items <= maxCount
	hashesOK := d.hashes > 0 && d.hashes <= maxHashes && d.log2 < 64 && 1<<d.log2 <= d.bits
	return sizeOK && countsOK && hashesOK && validRate(d.errorRate)
}

// newDescriptor returns the descriptor of the smallest layer that holds capacity items at the given
// error rate, which must be less than 1. The optimal layer uses -ln(rate) / ln(2)² bits per item,
// and its number of hashes is ln(2) times the bits per item.
func newDescriptor(capacity uint64, errorRate float64) (descriptor, *resp.Error) {
	const ln2, ln2Squared = 0.693147180559945, 0.480453013918201 // rounded as in Redis
	if errorRate == 0 {
		return descriptor{}, errRateExhausted
	}
	d := descriptor{capacity: capacity, errorRate: errorRate}
	d.bitsPerItem = -logarithm(errorRate) / ln2Squared
	d.hashes = uint32(math.Ceil(ln2 * d.bitsPerItem))
	needed := float64(capacity) * d.bitsPerItem
	if needed > maxCount {
		return descriptor{}, errTooLarge
	}
	// Round the bit array up to whole 64-bit words.
	words := max((uint64(needed)+63)/64, 1)
	d.bytes = 8 * words
	d.bits = 64 * words
	return d, nil
}

// next returns the descriptor for the layer after d, which has expansion times the capacity and a
// lower error rate.
func (d *descriptor) next(expansion uint32) (descriptor, *resp.Error) {
	return newDescriptor(d.capacity*uint64(expansion), d.errorRate*tighteningRatio)
}

// logarithm returns ln(x) for 0 < x < 1. Replicas must choose identical layer sizes, but math.Log
// does not guarantee identical results on different processors. This function therefore uses
// fixed-point integer arithmetic with 62 fractional bits, and rounds only once, at the end.
func logarithm(x float64) float64 {
	const (
		fracBits = 62
		one      = 1 << fracBits
		ln2      = 0x2c5c85fdf473de6b // ln(2) in fixed point
	)
	mul := func(a, b uint64) uint64 {
		high, low := bits.Mul64(a, b)
		return high<<(64-fracBits) | low>>fracBits
	}
	// Write x as m·2^exponent with ½ ≤ m < 1, and let s = (1-m) / (1+m). Then -ln(m) = 2 (s + s³/3
	// + s⁵/5 + …).
	fraction, exponent := math.Frexp(x)
	m := uint64(math.Ldexp(fraction, fracBits))
	// The first two arguments are the high and low halves of the 128-bit value (1-m) << fracBits.
	s, _ := bits.Div64((one-m)>>(64-fracBits), (one-m)<<fracBits, one+m)
	var sum uint64
	for power, n := s, uint64(1); power > 0; n += 2 {
		sum += 2 * power / n
		power = mul(power, mul(s, s))
	}
	total := new(big.Int).Mul(big.NewInt(ln2), big.NewInt(int64(-exponent)))
	total.Add(total, new(big.Int).SetUint64(sum))
	rounded, _ := total.Float64()
	return -math.Ldexp(rounded, -fracBits)
}
