package parse

import (
	"bytes"
	"math"
	"math/big"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Redis calculates INCRBYFLOAT and HINCRBYFLOAT with the x86 type of 80 bits: a mantissa of 64 bits
// and an exponent of 15. A big.Float with that precision gives the same digits on every processor.
const (
	longMantissa    = 64
	longMaxExponent = 16384
	longMinExponent = -16445
	maxFloatDigits  = 5 << 10 // bytes of a number's text
	floatDecimals   = 17      // digits after the point in a result
)

var (
	ErrNotFloat = resp.Err("value is not a valid float")
	errNaNOrInf = resp.Err("increment would produce NaN or Infinity")
)

// AddFloats returns the sum of two numbers in Redis's form: without exponent, and with as few
// digits as possible. Example: "3.0" and "1e-1" give "3.1".
func AddFloats(a, b []byte) ([]byte, *resp.Error) {
	x, ok1 := LongFloat(a)
	y, ok2 := LongFloat(b)
	if !ok1 || !ok2 {
		return nil, ErrNotFloat
	}
	if x.IsInf() || y.IsInf() {
		return nil, errNaNOrInf
	}
	x.Add(x, y)
	if Overflows(x) {
		return nil, errNaNOrInf
	}
	return FloatText(x), nil
}

// Overflows reports whether a number is infinite in Redis's type.
func Overflows(x *big.Float) bool { return x.IsInf() || x.MantExp(nil) > longMaxExponent }

// LargestFloat returns the largest finite number of Redis's type.
func LargestFloat() *big.Float {
	f := new(big.Float).SetPrec(longMantissa).SetUint64(math.MaxUint64)
	return f.SetMantExp(f, longMaxExponent-longMantissa)
}

// FloatText returns a finite number in the form of AddFloats.
func FloatText(x *big.Float) []byte {
	if x.MantExp(nil) < -longMantissa { // Append would compute thousands of digits, and round all away
		return []byte("0")
	}
	text := x.Append(nil, 'f', floatDecimals)
	text = bytes.TrimSuffix(bytes.TrimRight(text, "0"), []byte("."))
	if string(text) == "-0" {
		text = text[1:]
	}
	return text
}

// LongFloat accepts what C's strtold accepts, but for spaces and NaN.
func LongFloat(b []byte) (*big.Float, bool) {
	if len(b) == 0 || len(b) > maxFloatDigits {
		return nil, false
	}
	f := new(big.Float).SetPrec(longMantissa)
	digits := bytes.TrimLeft(b[:1], "+-")
	digits = b[1-len(digits):]
	switch {
	case resp.EqualFold(digits, "inf"), resp.EqualFold(digits, "infinity"):
		return f.SetInf(b[0] == '-'), true
	case len(digits) > 2 && digits[0] == '0' && digits[1]|0x20 == 'x': // hexadecimal
		if bytes.IndexByte(digits, '_') >= 0 {
			return nil, false
		}
	case len(bytes.Trim(b, "0123456789+-.eE")) > 0:
		return nil, false
	}
	// A long exponent would take long to calculate.
	if at := bytes.LastIndexAny(b, "eEpP"); at >= 0 && len(bytes.TrimLeft(b[at+1:], "+-0")) > len("99999") {
		return nil, false
	}
	if _, _, err := f.Parse(string(b), 0); err != nil {
		return nil, false
	}
	exponent := f.MantExp(nil)
	return f, exponent <= longMaxExponent && exponent >= longMinExponent
}

// FloatSteps returns the extra work of parsing a number. With many digits or a large exponent, that needs
// arithmetic on long numbers.
func FloatSteps(text []byte) int {
	const usualBytes, longSteps = 24, 256
	if len(text) > usualBytes {
		return longSteps + len(text)
	}
	for _, b := range text[:max(len(text)-len("100"), 0)] {
		if b >= 'A' {
			return longSteps
		}
	}
	return 0
}

// Double accepts what C's strtod accepts, but for NaN. Nothing is 0.
func Double(b []byte) (float64, bool) {
	if v, ok := resp.ParseInt(b); ok || len(b) == 0 {
		return float64(v), true
	}
	if f, ok := LongFloat(bytes.TrimLeft(b, " \t\n\v\f\r")); ok {
		v, _ := f.Float64()
		return v, !math.IsInf(v, 0) || f.IsInf()
	}
	return 0, false
}
