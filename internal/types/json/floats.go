package json

import (
	"math"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// floatFormat describes a binary floating-point format. The FPHA option of JSON.SET rounds arrays
// of numbers to such a format.
type floatFormat struct {
	name string
	// bits is the number of significant bits. All finite numbers are less than 2^maxExponent in
	// magnitude.
	bits, maxExponent int
}

// The supported formats are IEEE 754 half, single and double precision, and bfloat16. They must not
// be modified.
var (
	fp16 = floatFormat{"fp16", 11, 16}
	bf16 = floatFormat{"bf16", 8, 128}
	fp32 = floatFormat{"fp32", 24, 128}
	fp64 = floatFormat{"fp64", 53, 1024}
)

// floatFormatNamed returns the format with the given name, ignoring case, or nil if there is none.
func floatFormatNamed(name []byte) *floatFormat {
	for _, f := range [...]*floatFormat{&fp16, &bf16, &fp32, &fp64} {
		if resp.EqualFold(name, f.name) {
			return f
		}
	}
	return nil
}

// round rounds x to the nearest number that the format can represent. It returns an infinity if x
// is out of range.
func (f *floatFormat) round(x float64) float64 {
	_, exponent := math.Frexp(x)
	// The lower bound on the exponent accounts for subnormal numbers, which have fewer significant
	// bits.
	unit := max(exponent, 3-f.maxExponent) - f.bits // exponent of the least significant bit
	x = math.Ldexp(math.RoundToEven(math.Ldexp(x, -unit)), unit)
	if _, exponent = math.Frexp(x); exponent > f.maxExponent {
		return math.Inf(1)
	}
	return x
}

// shorten returns the shortest decimal number that rounds to the same value as x in this format.
// For example, 0.123456 becomes 0.1235 in FP16. It returns an infinity if x is out of range.
func (f *floatFormat) shorten(x float64) float64 {
	const maxDigits = 9 // enough to identify any FP32
	if f == &fp64 {
		return x
	}
	x = f.round(x)
	var scratch [maxNumberBytes]byte
	for digits := range maxDigits {
		short, _ := strconv.ParseFloat(string(strconv.AppendFloat(scratch[:0], x, 'e', digits, 64)), 64)
		if f.round(short) == x {
			return short
		}
	}
	return x
}
