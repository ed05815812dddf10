package json

import (
	"math"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// floatFormat is a binary format for the option FPHA of JSON.SET.
type floatFormat struct {
	name string
	// A number has so many significant bits, and is below 2^maxExponent.
	bits, maxExponent int
}

// The formats. They never change.
var (
	fp16 = floatFormat{"fp16", 11, 16}
	bf16 = floatFormat{"bf16", 8, 128}
	fp32 = floatFormat{"fp32", 24, 128}
	fp64 = floatFormat{"fp64", 53, 1024}
)

// floatFormatNamed returns the format with a name, in upper or lower case, or nil.
func floatFormatNamed(name []byte) *floatFormat {
	for _, f := range [...]*floatFormat{&fp16, &bf16, &fp32, &fp64} {
		if resp.EqualFold(name, f.name) {
			return f
		}
	}
	return nil
}

// round returns the nearest number of the format, or an infinity.
func (f *floatFormat) round(x float64) float64 {
	_, exponent := math.Frexp(x)
	unit := max(exponent, 3-f.maxExponent) - f.bits // the exponent of the last bit
	x = math.Ldexp(math.RoundToEven(math.Ldexp(x, -unit)), unit)
	if _, exponent = math.Frexp(x); exponent > f.maxExponent {
		return math.Inf(1)
	}
	return x
}

// shorten returns the number with the fewest digits that the format rounds as it rounds x. Example:
// 0.123456 in FP16 is 0.1235. The result is an infinity if x is out of range.
func (f *floatFormat) shorten(x float64) float64 {
	const maxDigits = 9 // identify any FP32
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
