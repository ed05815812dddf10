package vector

import "math"

// A code is a vector with one byte for each component. The vector is about scale × bytes.
// For Cosine, it stands for the vector of length 1 with the same direction.
type code struct {
	bytes  []int8 // padded with zeros to a multiple of 16, which the SIMD kernels prefer
	scale  float64
	length float64 // of scale × bytes
	err    float64 // at least the Euclidean distance between the vector and scale × bytes
}

// encode returns the code of v. It may enlarge v.
func (o *Options) encode(v []float64) code {
	o.enlarge(v)
	var largest, square float64
	for _, c := range v {
		largest = max(largest, math.Abs(c))
		square += float64(c * c)
	}
	c := code{bytes: make([]int8, (len(v)+15)&^15)}
	if square == 0 {
		if o.Metric == Cosine {
			c.length = 1 // which puts it at a right angle to all other vectors
			c.err = 1e-6 // for the rounding errors of floats
		}
		return c
	}

	step := largest / math.MaxInt8
	var squaredLength, squaredError float64 // in steps
	for i, component := range v {
		exact := component / step
		rounded := math.RoundToEven(exact)
		c.bytes[i] = int8(rounded)
		squaredLength += float64(rounded * rounded)
		squaredError += float64((exact - rounded) * (exact - rounded))
	}
	c.scale = step
	if o.Metric == Cosine {
		c.scale /= math.Sqrt(square)
	}
	c.length = c.scale * math.Sqrt(squaredLength)
	// A thousandth of a step covers the rounding errors of floats.
	c.err = c.scale * (math.Sqrt(squaredError) + 0.001*math.Sqrt(float64(len(v))))
	return c
}

// estimate orders codes by their distance, given the dot product of their bytes. It is the
// squared Euclidean distance, or the negative dot product for InnerProduct.
func (x *Index) estimate(a, b *code, dot int32) float64 {
	product := float64(a.scale * b.scale * float64(dot))
	if x.innerProduct {
		return -product
	}
	return float64(a.length*a.length) + float64(b.length*b.length) - product - product
}

// lowerBound returns a distance that the vectors behind two codes have at least.
func (x *Index) lowerBound(a, b *code, dot int32) float64 {
	estimate := x.estimate(a, b, dot)
	if x.innerProduct { // by the Cauchy-Schwarz inequality
		return 1 + estimate - float64(a.err*b.length) - float64(b.err*(a.length+a.err))
	}
	gap := math.Sqrt(math.Abs(estimate)) - a.err - b.err // by the triangle inequality
	if gap < 0 {
		return 0
	}
	if x.Metric == Cosine {
		return gap * gap / 2
	}
	return gap * gap
}
