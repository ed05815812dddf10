package vector

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/tphakala/simd/f16"
)

// Type is the component format of a binary vector, spelled as in FT.CREATE.
type Type string

// The supported component types. All are little-endian.
const (
	Float32  Type = "FLOAT32"
	Float64  Type = "FLOAT64"
	Float16  Type = "FLOAT16"
	BFloat16 Type = "BFLOAT16"
	Int8     Type = "INT8"
	Uint8    Type = "UINT8"
)

// Size returns the size of one component in bytes, or 0 if t is not a valid type.
func (t Type) Size() int {
	switch t {
	case Float64:
		return 8
	case Float32:
		return 4
	case Float16, BFloat16:
		return 2
	case Int8, Uint8:
		return 1
	}
	return 0
}

// Metric is a distance metric, spelled as in FT.CREATE.
type Metric string

const (
	L2           Metric = "L2"     // squared Euclidean distance
	InnerProduct Metric = "IP"     // 1 - a·b
	Cosine       Metric = "COSINE" // 1 - cos(a, b), or 1 if a or b is zero
)

// MaxDimension is the maximum number of components in a vector. It ensures that the dot product of
// two quantized vectors (see code) fits in an int32.
const MaxDimension = 32768

// Options describe a vector field.
type Options struct {
	Type      Type
	Dimension int // from 1 to MaxDimension
	Metric    Metric
	Algorithm string // FLAT or HNSW, as given in FT.CREATE

	// M is the HNSW parameter that limits each node to 2M links. Zero means that the index does not
	// have a graph (FLAT).
	M int
	// EFConstruction is the HNSW parameter that trades build time for graph quality. Higher values
	// build a better graph more slowly.
	EFConstruction int
	// EFRuntime is the default for Query.EF, the number of candidates that a graph search keeps.
	// Zero means defaultEF.
	EFRuntime int
	// KeepVectors makes the index store a full copy of each vector, so that searches do not need
	// Query.Load. It is used for JSON documents, where parsing the numbers of every candidate would
	// be too slow.
	KeepVectors bool
}

// BlobBytes returns the size of a vector in the binary form used by hash fields and query
// parameters.
func (o *Options) BlobBytes() int { return o.Dimension * o.Type.Size() }

// Fits reports whether v has the right dimension and all of its components are finite and within
// the range of a float32.
func (o *Options) Fits(v []float64) bool {
	invalid := func(c float64) bool { return math.IsNaN(c) || math.Abs(c) > math.MaxFloat32 }
	return len(v) == o.Dimension && !slices.ContainsFunc(v, invalid)
}

// Decode returns the components of a binary vector and reports whether the vector is valid for the
// field.
func (o *Options) Decode(blob []byte) (v []float64, ok bool) {
	if len(blob) != o.BlobBytes() {
		return nil, false
	}
	v = make([]float64, o.Dimension)
	o.Type.decode(v, blob)
	return v, o.Fits(v)
}

func (t Type) decode(v []float64, blob []byte) {
	order := binary.LittleEndian
	// Nearly all vectors are FLOAT32, so keep the switch out of the loop for this type.
	if t == Float32 {
		for i := range v {
			v[i] = float64(math.Float32frombits(order.Uint32(blob[4*i:])))
		}
		return
	}
	for i := range v {
		switch t {
		case Float64:
			v[i] = math.Float64frombits(order.Uint64(blob[8*i:]))
		case Float16:
			v[i] = float64(f16.ToFloat32(order.Uint16(blob[2*i:])))
		case BFloat16:
			// A BFLOAT16 is the upper half of a float32.
			v[i] = float64(math.Float32frombits(uint32(order.Uint16(blob[2*i:])) << 16))
		case Int8:
			v[i] = float64(int8(blob[i]))
		case Uint8:
			v[i] = float64(blob[i])
		}
	}
}

// copyType returns the component type of the copies that are stored if KeepVectors is set.
func (o *Options) copyType() Type {
	if o.Type == Float64 {
		return Float64
	}
	return Float32
}

// copyOf encodes v in the format given by copyType.
func (o *Options) copyOf(v []float64) []byte {
	blob := make([]byte, 0, len(v)*o.copyType().Size())
	for _, c := range v {
		if o.Type == Float64 {
			blob = binary.LittleEndian.AppendUint64(blob, math.Float64bits(c))
		} else {
			blob = binary.LittleEndian.AppendUint32(blob, math.Float32bits(float32(c)))
		}
	}
	return blob
}

// enlarge scales up a tiny vector in place, so that the squares of its components do not underflow
// to zero. It applies only to the Cosine metric, where only the direction matters. The factor is a
// power of two, so the scaling is exact.
func (o *Options) enlarge(v []float64) {
	if o.Metric != Cosine || slices.ContainsFunc(v, func(c float64) bool { return math.Abs(c) > 0x1p-200 }) {
		return
	}
	_, exponent := math.Frexp(max(slices.Max(v), -slices.Min(v)))
	for i, c := range v {
		v[i] = math.Ldexp(c, -exponent)
	}
}

// distance returns the exact distance between two vectors under o.Metric. The float64 conversions
// prevent fused multiply-add, so that the result is the same on every processor.
func (o *Options) distance(a, b []float64) float64 {
	var squaredDistance, dot, aa, bb float64
	for i, c := range a {
		squaredDistance += float64((c - b[i]) * (c - b[i]))
		dot += float64(c * b[i])
		aa += float64(c * c)
		bb += float64(b[i] * b[i])
	}
	if o.Metric == L2 {
		return o.round(squaredDistance)
	}
	if o.Metric == Cosine && aa*bb > 0 {
		dot = min(dot/math.Sqrt(aa*bb), 1)
	}
	return o.round(1 - dot)
}

// round rounds a distance to the precision that Redis uses for the field's type.
func (o *Options) round(distance float64) float64 {
	if o.Type == Float64 {
		return distance
	}
	return float64(float32(distance))
}
