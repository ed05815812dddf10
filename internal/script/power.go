package script

import "math"

// This file implements powers and logarithms with extra precision. The C library that Redis uses
// rounds them correctly in nearly all cases, whereas Go's results can be off in the last few bits.
// A script can observe the difference: math.floor(100 * 64^1.5) would return 51199 instead of 51200.
// The functions here therefore compute with about 64 bits of precision and round only once.

// wide is a double-double number. It represents the sum high + low, where low is much smaller than
// high (Dekker, A Floating-Point Technique for Extending the Available Precision, 1971).
type wide struct{ high, low float64 }

// times returns a × b. The explicit conversion to float64 prevents the compiler from emitting a
// fused multiply-add.
func (a wide) times(b wide) wide {
	high := float64(a.high * b.high)
	return wide{high, math.FMA(a.high, b.high, -high) + a.high*b.low + a.low*b.high}
}

// plus returns a + b, normalized so that high is the float nearest to the sum.
func (a wide) plus(b wide) wide {
	sum := a.high + b.high
	fromB := sum - a.high
	low := (a.high - (sum - fromB)) + (b.high - fromB) + a.low + b.low
	high := sum + low
	return wide{high, low - (high - sum)}
}

// wideLog returns the natural logarithm of x, which must be positive and finite. Writing x = m ×
// 2^k and s = (m-1) / (m+1), the logarithm is k ln 2 + 2 (s + s³/3 + s⁵/5 + …). The series
// converges quickly because |s| < 0.172.
func wideLog(x float64) wide {
	m, k := math.Frexp(x)
	// Move m into [√2/2, √2), which keeps it close to 1 and therefore keeps s small.
	if m < math.Sqrt2/2 {
		m *= 2
		k--
	}
	divisor := wide{high: m}.plus(wide{high: 1})
	s := wide{high: (m - 1) / divisor.high}
	// The low part of s is the remainder of the division above, divided again.
	s.low = (math.FMA(-s.high, divisor.high, m-1) - s.high*divisor.low) / divisor.high
	square := s.times(s)
	// The terms from s⁵/5 on are small enough to sum in ordinary precision, using Horner's rule.
	tail := 0.0
	for _, c := range [...]float64{
		1.0 / 25, 1.0 / 23, 1.0 / 21, 1.0 / 19, 1.0 / 17, 1.0 / 15, 1.0 / 13, 1.0 / 11, 1.0 / 9, 1.0 / 7, 1.0 / 5,
	} {
		tail = (tail + c) * square.high
	}
	third := wide{1.0 / 3, 0x1p-54 / 3}
	half := s.plus(s.times(square).times(third.plus(wide{high: tail})))
	// The hexadecimal literal is ln 2 rounded to a float64. Go evaluates constants with higher
	// precision, so the difference is the rounding error.
	ln2 := wide{math.Ln2, math.Ln2 - 0x1.62e42fefa39efp-1}
	return ln2.times(wide{high: float64(k)}).plus(wide{2 * half.high, 2 * half.low})
}

// wideExp returns e^x. It refines the result of math.Exp with one step of Newton's method.
func wideExp(x wide) float64 {
	if math.Abs(x.high) > 700 { // math.Exp may overflow prematurely or lose precision
		scale := math.Copysign(64, x.high)
		return math.Ldexp(wideExp(x.plus(wideLog(2).times(wide{high: -scale}))), int(scale))
	}
	rough := math.Exp(x.high)
	log := wideLog(rough)
	return math.FMA(rough, (x.high-log.high)+(x.low-log.low), rough)
}

// maxExponent bounds the magnitude of the arguments passed to wideExp. Beyond it, the result is
// certain to overflow or underflow.
const maxExponent = 740

func isPositiveAndFinite(x float64) bool { return x > 0 && x <= math.MaxFloat64 }

// exponential implements math.exp.
func exponential(x float64) float64 {
	if math.Abs(x) < maxExponent {
		return wideExp(wide{high: x})
	}
	return math.Exp(x)
}

// logarithm implements math.log.
func logarithm(x float64) float64 {
	if !isPositiveAndFinite(x) {
		return math.Log(x)
	}
	return wideLog(x).high
}

func log10(x float64) float64 {
	if !isPositiveAndFinite(x) {
		return math.Log10(x)
	}
	y := wideLog(x).times(wide{math.Log10E, math.Log10E - 0x1.bcb7b1526e50ep-2})
	return y.high + y.low
}

// power implements math.pow and the ^ operator as e^(y ln x). It defers to math.Pow for special
// values, and for cases that math.Pow already rounds correctly.
func power(x, y float64) float64 {
	yIsInteger := y == math.Trunc(y)
	exactInGo := y == 2 || y == 0.5 || (x == 2 && yIsInteger)
	if exactInGo || !isPositiveAndFinite(math.Abs(x)) || (x < 0 && !yIsInteger) {
		return math.Pow(x, y)
	}
	exponent := wideLog(math.Abs(x)).times(wide{high: y})
	switch {
	case !(math.Abs(exponent.high) < maxExponent): // also true for NaN
		return math.Pow(x, y)
	case x < 0 && math.Mod(y, 2) != 0:
		return -wideExp(exponent)
	}
	return wideExp(exponent)
}
