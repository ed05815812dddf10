package vector

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/tphakala/simd/f16"
)

// Type is the format of a component in a binary vector, by its name in FT.CREATE.
type Type string

// All types are little-endian.
const (
	Float32  Type = "FLOAT32"
	Float64  Type = "FLOAT64"
	Float16  Type = "FLOAT16"
	BFloat16 Type = "BFLOAT16"
	Int8     Type = "INT8"
	Uint8    Type = "UINT8"
)

// Size returns the bytes of one component, or 0 if there is no such type.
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

// Metric is a definition of distance, by its name in FT.CREATE.
type Metric string

const (
	L2           Metric = "L2"     // the square of the Euclidean distance
	InnerProduct Metric = "IP"     // 1 - a·b
	Cosine       Metric = "COSINE" // 1 - cos(a, b), and 1 if a or b is zero
)

// MaxDimension keeps the dot product of two codes within an int32.
const MaxDimension = 32768

// Options describe a vector field.
type Options struct {
	Type      Type
	Dimension int // from 1 to MaxDimension
	Metric    Metric
	Algorithm string // FLAT or HNSW, as FT.CREATE has named it

	// M is HNSW's parameter: a node has up to 2M links. With 0 there is no graph (FLAT).
	M int
	// EFConstruction is HNSW's parameter: a higher value builds a better graph, more slowly.
	EFConstruction int
	// EFRuntime is the default of Query.EF; 0: defaultEF.
	EFRuntime int
	// KeepVectors stores a copy of each vector, so that searches need no Query.Load.
	// It is for JSON, where parsing the numbers of each candidate would be too slow.
	KeepVectors bool
}

// BlobBytes returns the size of a binary vector, as in a hash or a query parameter.
func (o *Options) BlobBytes() int { return o.Dimension * o.Type.Size() }

// Fits reports whether v has the right dimension, and only finite components that fit a float32.
func (o *Options) Fits(v []float64) bool {
	unfit := func(c float64) bool { return math.IsNaN(c) || math.Abs(c) > math.MaxFloat32 }
	return len(v) == o.Dimension && !slices.ContainsFunc(v, unfit)
}

// Decode returns the components of a binary vector, and whether it fits the field.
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
	if t == Float32 { // nearly all vectors, so it has a loop without a switch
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
			v[i] = float64(math.Float32frombits(uint32(order.Uint16(blob[2*i:])) << 16))
		case Int8:
			v[i] = float64(int8(blob[i]))
		case Uint8:
			v[i] = float64(blob[i])
		}
	}
}

// copyType is the format of the copies of KeepVectors.
func (o *Options) copyType() Type {
	if o.Type == Float64 {
		return Float64
	}
	return Float32
}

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

// enlarge scales a tiny vector up in place if only its direction matters, because its squares would underflow to 0.
// The factor is a power of two, which causes no rounding.
func (o *Options) enlarge(v []float64) {
	if o.Metric != Cosine || slices.ContainsFunc(v, func(c float64) bool { return math.Abs(c) > 0x1p-200 }) {
		return
	}
	_, exponent := math.Frexp(max(slices.Max(v), -slices.Min(v)))
	for i, c := range v {
		v[i] = math.Ldexp(c, -exponent)
	}
}

// distance is the exact distance between two vectors.
func (o *Options) distance(a, b []float64) float64 {
	var difference, dot, aa, bb float64
	for i, c := range a {
		difference += float64((c - b[i]) * (c - b[i]))
		dot += float64(c * b[i])
		aa += float64(c * c)
		bb += float64(b[i] * b[i])
	}
	if o.Metric == L2 {
		return o.round(difference)
	}
	if o.Metric == Cosine && aa*bb > 0 {
		dot = min(dot/math.Sqrt(aa*bb), 1)
	}
	return o.round(1 - dot)
}

// round gives a distance the precision that it has in Redis.
func (o *Options) round(distance float64) float64 {
	if o.Type == Float64 {
		return distance
	}
	return float64(float32(distance))
}
