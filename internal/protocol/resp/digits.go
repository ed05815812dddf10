package resp

import (
	"math"
	"math/big"
	"math/bits"
	"sync"
)

// maxDigits is the maximum number of decimal digits needed to identify a float64.
const maxDigits = 17

// digitsOf returns the n decimal digits of v, which must be positive and finite, and the decimal
// exponent of the last digit. For 1.25, it returns "125" and -2.
//
// It uses Grisu2 (Loitsch, Printing Floating-Point Numbers Quickly and Accurately with Integers,
// 2010) in order to produce the same output as Redis. Grisu2's digits always identify v, but for
// about one number in a thousand they are not the shortest such digits, so package strconv would
// print something different.
//
// Any decimal number between the midpoints to v's two neighbors parses back to v. Grisu2 multiplies
// those two bounds by a power of ten, so that they become 64-bit fixed-point numbers. It then emits
// the digits of the upper bound from left to right, and stops as soon as dropping the remaining
// digits leaves a number within the bounds. With the bounds 1.2496 and 1.2504, for instance, it
// would pass over 1 and 1.2, and stop at 1.25.
func digitsOf(v float64) (digits [maxDigits]byte, n, exp int) {
	// Split v into its significand and binary exponent, restoring the implicit leading bit unless v
	// is subnormal.
	const hiddenBit = 1 << 52
	fraction := math.Float64bits(v) & (hiddenBit - 1)
	e := int(math.Float64bits(v) >> 52)
	if e > 0 {
		fraction |= hiddenBit
	} else {
		e = 1
	}
	shift := bits.LeadingZeros64(fraction)
	// Remove the exponent bias (1023) and the 52 fraction bits, so that v = (fraction << shift) *
	// 2^e.
	e -= 1075 + shift
	value := fraction << shift
	above := uint64(1) << (shift - 1)
	below := above // half the distance to each neighboring float64
	// Just below a power of two, floats are spaced half as far apart.
	if fraction == hiddenBit {
		below /= 2
	}
	// Scale both bounds by a power of ten, and move each inward by one to allow for rounding error.
	p := powerFor(e)
	high := p.times(value+above) - 1
	low := p.times(value-below) + 1
	g := grisu{delta: high - low, offset: high - p.times(value), point: uint(-(e + p.exp2 + 64))}
	exp = g.generate(high) - p.exp10
	return g.digits, g.n, exp
}

// grisu generates the digits of a number that lies between a lower and an upper bound. It generates
// digits of the upper bound, and then rounds them down toward the number. All values are
// fixed-point numbers with point fractional bits.
type grisu struct {
	digits [maxDigits]byte
	n      int
	delta  uint64 // distance from the lower bound to the upper bound
	offset uint64 // distance from the number to the upper bound
	point  uint
}

// generate emits the digits of high until the remainder is within delta, and returns the decimal
// exponent of the last digit.
func (g *grisu) generate(high uint64) (exp int) {
	one := uint64(1) << g.point
	whole := uint32(high >> g.point)
	rest := high & (one - 1)
	exp = 9
	// Emit the integer part, which fits in 32 bits and so has at most ten digits.
	for unit := uint32(1e9); unit > 0; unit /= 10 {
		g.add(uint64(whole / unit))
		whole %= unit
		if left := uint64(whole)<<g.point + rest; left <= g.delta {
			g.round(left, uint64(unit)<<g.point)
			return exp
		}
		exp--
	}
	// Emit the fraction. Multiplying by ten moves its next digit into the integer part, and the two
	// distances are scaled with it.
	for ; ; exp-- {
		rest *= 10
		g.delta *= 10
		g.offset *= 10
		g.add(rest >> g.point)
		rest &= one - 1
		if rest < g.delta {
			g.round(rest, one)
			return exp
		}
	}
}

// add appends a digit, omitting leading zeros.
func (g *grisu) add(digit uint64) {
	if digit > 0 || g.n > 0 {
		g.digits[g.n] = '0' + byte(digit)
		g.n++
	}
}

// round decrements the last digit for as long as that moves the result closer to the number and
// keeps it within the bounds. rest is the result's distance from the upper bound, and unit is the
// place value of the last digit.
func (g *grisu) round(rest, unit uint64) {
	last := &g.digits[g.n-1]
	for rest < g.offset && g.delta-rest >= unit && (rest+unit < g.offset || g.offset-rest > rest+unit-g.offset) {
		*last--
		rest += unit
	}
}

// power approximates 10^exp10 as significand * 2^exp2.
type power struct {
	significand uint64
	exp2, exp10 int
}

// times returns the high 64 bits of the product of p's significand and x, rounded.
func (p *power) times(x uint64) uint64 {
	high, low := bits.Mul64(p.significand, x)
	return high + low>>63
}

const (
	// The table of powers holds every eighth power of ten, starting at 10^-348.
	firstPower = -348
	powerStep  = 8
)

// powers caches powers of ten. It is filled on first use.
var powers struct {
	once  sync.Once
	table [87]power
}

func fillPowers() {
	for i := range powers.table {
		ten := firstPower + i*powerStep
		exact := new(big.Float).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(ten, -ten))), nil))
		f := new(big.Float).SetPrec(64).Set(exact)
		if ten < 0 {
			f.Quo(big.NewFloat(1), exact)
		}
		two := f.MantExp(f) - 64
		significand, _ := f.SetMantExp(f, 64).Uint64()
		powers.table[i] = power{significand, two, ten}
	}
}

// powerFor returns a power of ten that leaves 32 to 60 fractional bits when it is multiplied by a
// number with binary exponent e. The initial guess must be the same as Redis's, because often two
// powers qualify and the digits depend on which is chosen.
func powerFor(e int) *power {
	powers.once.Do(fillPowers)
	table := &powers.table
	guess := int(float64(-(e + len(table))) * (math.Ln2 / math.Ln10))
	for i := (guess - firstPower) / powerStep; ; {
		switch point := -(e + table[i].exp2 + 64); {
		case point > 60:
			i++
		case point < 32:
			i--
		default:
			return &table[i]
		}
	}
}
