package geohash

import "math"

// This file implements its own sine, cosine and arcsine, and wraps products in float64(), so that
// every architecture computes identical results. The conversions look redundant, but they keep the
// compiler from emitting a fused multiply-add. See "Invariants" in the package comment.

// earthRadius is the Earth's radius in meters. Redis uses the same value.
const earthRadius = 6372797.560856

const degree = math.Pi / 180

// Distance returns the great-circle distance in meters between two locations, using the haversine
// formula.
func Distance(lon1, lat1, lon2, lat2 float64) float64 {
	v := sin((float64(lon2*degree) - float64(lon1*degree)) / 2)
	if v == 0 {
		return alongMeridian(lat1, lat2)
	}
	a := lat1 * degree
	b := lat2 * degree
	u := sin((float64(b) - float64(a)) / 2)
	h := float64(u*u) + float64(float64(float64(cos(a)*cos(b))*v)*v)
	return 2 * earthRadius * arcsinRoot(h)
}

// alongMeridian returns the distance in meters between two locations with the same longitude.
func alongMeridian(lat1, lat2 float64) float64 {
	return earthRadius * math.Abs(float64(lat2*degree)-float64(lat1*degree))
}

// Coefficients of the Taylor series for sine, cosine and arctangent, without their leading terms, in
// powers of x². The omitted terms are below the precision of a float64 if |x| ≤ π/4 (arctangent: about 0.1).
var (
	sinTerms = [...]float64{
		-1. / 6, 1. / 120, -1. / 5040, 1. / 362880, -1. / 39916800,
		1. / 6227020800, -1. / 1307674368000, 1. / 355687428096000,
	}
	cosTerms = [...]float64{
		1. / 24, -1. / 720, 1. / 40320, -1. / 3628800, 1. / 479001600,
		-1. / 87178291200, 1. / 20922789888000, -1. / 6402373705728000,
	}
	arctanTerms = [...]float64{-1. / 3, 1. / 5, -1. / 7, 1. / 9, -1. / 11, 1. / 13, -1. / 15, 1. / 17}
)

// polynomial returns t[0] + t[1]*x + … + t[7]*x^7, by Horner's method.
func polynomial(x float64, t *[8]float64) (sum float64) {
	for i := len(t) - 1; i >= 0; i-- {
		sum = float64(sum*x) + t[i]
	}
	return sum
}

func sin(x float64) float64 { return shiftedSin(x, 0) }
func cos(x float64) float64 { return shiftedSin(x, 1) }

// shiftedSin returns the sine of x + shift*π/2. It returns NaN unless |x| is less than 2^20.
func shiftedSin(x float64, shift int) float64 {
	// The negated comparison also catches NaN.
	if !(math.Abs(x) < 1<<20) {
		return math.NaN()
	}
	// Split π/2 into three parts for argument reduction. The first two parts have 33 significant
	// bits each, so multiplying them by turns is exact (Cody and Waite, 1980).
	const part1, part2, part3 = 0x1.921fb544p+0, 0x1.0b4611a6p-34, 2.0222662487959506e-21
	turns := math.Floor(float64(x*(2/math.Pi)) + 0.5)
	x = x - float64(turns*part1) - float64(turns*part2) - float64(turns*part3)
	z := float64(x * x)
	// turns counts quarter turns. Successive quadrants evaluate sin, cos, -sin and -cos of the
	// reduced x, so bit 0 selects the function and bit 1 the sign.
	quadrant := int(turns) + shift
	var y float64
	if quadrant&1 == 0 {
		y = x + float64(float64(x*z)*polynomial(z, &sinTerms))
	} else {
		half := z / 2
		// The term 1 - one - half recovers the rounding error of this subtraction.
		one := 1 - half
		y = one + (1 - one - half + float64(float64(z*z)*polynomial(z, &cosTerms)))
	}
	if quadrant&2 != 0 {
		return -y
	}
	return y
}

// arcsinRoot returns arcsin(√x) for x from 0 to 1. It halves the angle four times, so that the series
// for the arctangent converges quickly, and multiplies the result by 16.
func arcsinRoot(x float64) float64 {
	t := math.Sqrt(x) / (1 + math.Sqrt(max(0, 1-x))) // the tangent of half the angle
	for range 3 {
		t /= 1 + math.Sqrt(1+float64(t*t))
	}
	z := float64(t * t)
	return 16 * (t + float64(float64(t*z)*polynomial(z, &arctanTerms)))
}
