package resp

import (
	"math"
	"math/big"
	"math/bits"
	"sync"
)

// maxDigits is the most digits that a float64 needs.
const maxDigits = 17

// digitsOf returns the n digits of v, which must be positive and finite, and the power of ten of
// the last one: 1.25 gives "125" and -2. The algorithm is Grisu2 (Loitsch, Printing Floating-Point
// Numbers Quickly and Accurately with Integers, 2010), because Redis uses it: the digits always
// identify v, but for one number in a thousand there are fewer that do, and package strconv would
// find them.
func digitsOf(v float64) (digits [maxDigits]byte, n, exp int) {
	const hidden = 1 << 52
	fraction := math.Float64bits(v) & (hidden - 1)
	e := int(math.Float64bits(v) >> 52)
	if e > 0 {
		fraction |= hidden
	} else {
		e = 1
	}
	shift := bits.LeadingZeros64(fraction)
	e -= 1075 + shift // v = fraction << shift * 2^e
	value := fraction << shift
	above := uint64(1) << (shift - 1)
	below := above // half the distance to the next numbers
	if fraction == hidden {
		below /= 2
	}
	p := powerFor(e)
	high := p.times(value+above) - 1
	low := p.times(value-below) + 1
	g := grisu{delta: high - low, offset: high - p.times(value), point: uint(-(e + p.two + 64))}
	exp = g.generate(high) - p.ten
	return g.digits, g.n, exp
}

// grisu writes the digits of a number between two limits, the upper one first. All numbers have
// point bits after the binary point.
type grisu struct {
	digits [maxDigits]byte
	n      int
	delta  uint64 // from the lower to the upper limit
	offset uint64 // from the number to the upper limit
	point  uint
}

// generate writes digits until the rest is below delta, and returns the power of ten of the last one.
func (g *grisu) generate(high uint64) (exp int) {
	one := uint64(1) << g.point
	whole := uint32(high >> g.point)
	rest := high & (one - 1)
	exp = 9
	for unit := uint32(1e9); unit > 0; unit /= 10 {
		g.add(uint64(whole / unit))
		whole %= unit
		if left := uint64(whole)<<g.point + rest; left <= g.delta {
			g.round(left, uint64(unit)<<g.point)
			return exp
		}
		exp--
	}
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

func (g *grisu) add(digit uint64) {
	if digit > 0 || g.n > 0 {
		g.digits[g.n] = '0' + byte(digit)
		g.n++
	}
}

// round lowers the last digit as long as that leads closer to the number. rest is the distance to
// the upper limit, and unit the value of the digit.
func (g *grisu) round(rest, unit uint64) {
	last := &g.digits[g.n-1]
	for rest < g.offset && g.delta-rest >= unit && (rest+unit < g.offset || g.offset-rest > rest+unit-g.offset) {
		*last--
		rest += unit
	}
}

// power is 10^ten, rounded to significand * 2^two.
type power struct {
	significand uint64
	two, ten    int
}

// times returns the upper half of the product, rounded.
func (p *power) times(x uint64) uint64 {
	high, low := bits.Mul64(p.significand, x)
	return high + low>>63
}

const (
	firstPower = -348
	powerStep  = 8
)

// powers is filled at the first use.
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

// powerFor returns a power of ten that leaves 32 to 60 bits after the binary point of a number with
// the exponent e. The first guess is Redis's: often two powers would do, and the digits depend on
// the choice.
func powerFor(e int) *power {
	powers.once.Do(fillPowers)
	table := &powers.table
	guess := int(float64(-(e + len(table))) * (math.Ln2 / math.Ln10))
	for i := (guess - firstPower) / powerStep; ; {
		switch point := -(e + table[i].two + 64); {
		case point > 60:
			i++
		case point < 32:
			i--
		default:
			return &table[i]
		}
	}
}
