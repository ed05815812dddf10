package vector

import "math"

// A code is a quantized vector with one byte per component. The original vector is approximately
// scale × bytes. For the Cosine metric, the code represents the unit vector in the same direction.
// For example, under L2 the vector (12.7, 3.14) has the scale 0.1 and the bytes (127, 31), which
// represent (12.7, 3.1) with an error of 0.04.
//
// Codes are small and fast to compare, but give only approximate distances. Each code therefore
// records its rounding error, which lets a search compute a lower bound on the true distance and
// skip most vectors without loading them.
type code struct {
	bytes    []int8 // zero-padded to a multiple of 16 for the SIMD kernels
	scale    float64
	length   float64 // Euclidean length of scale × bytes
	maxError float64 // upper bound on the Euclidean distance from the vector to scale × bytes
}

// encode returns the code for v. It may scale v in place; see Options.enlarge.
func (o *Options) encode(v []float64) code {
	o.enlarge(v)
	var largest, sumOfSquares float64
	for _, c := range v {
		largest = max(largest, math.Abs(c))
		sumOfSquares += float64(c * c)
	}
	c := code{bytes: make([]int8, (len(v)+15)&^15)}
	if sumOfSquares == 0 {
		if o.Metric == Cosine {
			c.length = 1      // makes it orthogonal to every other vector
			c.maxError = 1e-6 // covers floating-point rounding errors
		}
		return c
	}

	// Choose the step so that the largest component maps to ±127.
	step := largest / math.MaxInt8
	var squaredLength, squaredError float64 // in units of step
	for i, component := range v {
		exact := component / step
		rounded := math.RoundToEven(exact)
		c.bytes[i] = int8(rounded)
		squaredLength += float64(rounded * rounded)
		squaredError += float64((exact - rounded) * (exact - rounded))
	}
	c.scale = step
	if o.Metric == Cosine {
		c.scale /= math.Sqrt(sumOfSquares)
	}
	c.length = c.scale * math.Sqrt(squaredLength)
	// Add a thousandth of a step per component to cover floating-point rounding errors.
	c.maxError = c.scale * (math.Sqrt(squaredError) + 0.001*math.Sqrt(float64(len(v))))
	return c
}

// estimate returns a value that orders codes by distance, given the dot product of their bytes. The
// value is the squared Euclidean distance, or the negated dot product for InnerProduct.
func (x *Index) estimate(a, b *code, dot int32) float64 {
	product := float64(a.scale * b.scale * float64(dot))
	if x.innerProduct {
		return -product
	}
	// |a-b|² = |a|² + |b|² - 2a·b. The float64 conversions prevent fused multiply-add, so that
	// every processor computes the same result.
	return float64(a.length*a.length) + float64(b.length*b.length) - product - product
}

// lowerBound returns a lower bound on the distance between the original vectors of a and b.
func (x *Index) lowerBound(a, b *code, dot int32) float64 {
	estimate := x.estimate(a, b, dot)
	if x.innerProduct { // by the Cauchy-Schwarz inequality
		return 1 + estimate - float64(a.maxError*b.length) - float64(b.maxError*(a.length+a.maxError))
	}
	gap := math.Sqrt(math.Abs(estimate)) - a.maxError - b.maxError // by the triangle inequality
	if gap < 0 {
		return 0
	}
	// For unit vectors, the cosine distance is half the squared Euclidean distance.
	if x.Metric == Cosine {
		return gap * gap / 2
	}
	return gap * gap
}
