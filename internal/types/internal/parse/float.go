package parse

import (
	"bytes"
	"math"
	"math/big"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Redis computes INCRBYFLOAT and HINCRBYFLOAT with C's long double, which on x86 is an 80-bit type
// with a 64-bit mantissa and a 15-bit exponent. We emulate it with a big.Float of the same
// precision, which produces the same digits on every processor.
const (
	longMantissa    = 64
	longMaxExponent = 16384
	longMinExponent = -16445
	maxFloatDigits  = 5 << 10 // maximum length of a number's text, in bytes
	floatDecimals   = 17      // digits after the decimal point in a result
)

var (
	ErrNotFloat = resp.Err("value is not a valid float")
	errNaNOrInf = resp.Err("increment would produce NaN or Infinity")
)

// AddFloats adds two numbers and formats the sum as Redis does, without an exponent or trailing
// zeros. For example, the sum of "3.0" and "1e-1" is "3.1".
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

// Overflows reports whether x would be infinite as a long double.
func Overflows(x *big.Float) bool { return x.IsInf() || x.MantExp(nil) > longMaxExponent }

// LargestFloat returns the largest finite long double.
func LargestFloat() *big.Float {
	f := new(big.Float).SetPrec(longMantissa).SetUint64(math.MaxUint64)
	return f.SetMantExp(f, longMaxExponent-longMantissa)
}

// FloatText formats a finite number in the same way as AddFloats.
func FloatText(x *big.Float) []byte {
	// For such a tiny number, Append would compute thousands of digits only to round them all away.
	if x.MantExp(nil) < -longMantissa {
		return []byte("0")
	}
	text := x.Append(nil, 'f', floatDecimals)
	text = bytes.TrimSuffix(bytes.TrimRight(text, "0"), []byte("."))
	if string(text) == "-0" {
		text = text[1:]
	}
	return text
}

// LongFloat parses a long double. It accepts the same syntax as C's strtold, except for spaces and
// NaN. The boolean reports whether b is valid. It is false if b is malformed or longer than
// maxFloatDigits, or if the number is too large or too close to zero for a long double, and the
// caller must then ignore the first result. An explicit "inf" or "infinity" is valid.
func LongFloat(b []byte) (*big.Float, bool) {
	if len(b) == 0 || len(b) > maxFloatDigits {
		return nil, false
	}
	f := new(big.Float).SetPrec(longMantissa)
	// Set digits to b without its leading sign, if it has one.
	digits := bytes.TrimLeft(b[:1], "+-")
	digits = b[1-len(digits):]
	switch {
	case resp.EqualFold(digits, "inf"), resp.EqualFold(digits, "infinity"):
		return f.SetInf(b[0] == '-'), true
	case len(digits) > 2 && digits[0] == '0' && digits[1]|0x20 == 'x': // hexadecimal
		// big.Float.Parse accepts underscores between digits, as in Go source, but strtold does
		// not. For decimal numbers, the next case rejects them.
		if bytes.IndexByte(digits, '_') >= 0 {
			return nil, false
		}
	case len(bytes.Trim(b, "0123456789+-.eE")) > 0:
		return nil, false
	}
	// Reject an exponent with more than five significant digits (the length of "99999") before
	// parsing, because evaluating it would be slow. Five digits cover the range of a long double.
	if at := bytes.LastIndexAny(b, "eEpP"); at >= 0 && len(bytes.TrimLeft(b[at+1:], "+-0")) > len("99999") {
		return nil, false
	}
	if _, _, err := f.Parse(string(b), 0); err != nil {
		return nil, false
	}
	// A big.Float has a much wider exponent range than a long double, so Parse succeeds for numbers
	// that would overflow or underflow in Redis, such as 1e5000. Reject them here.
	exponent := f.MantExp(nil)
	return f, exponent <= longMaxExponent && exponent >= longMinExponent
}

// FloatSteps estimates the extra cost of parsing a number, in steps. A step is the abstract unit in
// which a command's work is counted against its work limit (command.Call.AddWork). SORT and the
// JSON commands charge this cost for the numbers that they parse. The result is zero unless the
// number has many digits or a large exponent, in which case parsing requires arbitrary-precision
// arithmetic.
func FloatSteps(text []byte) int {
	// A text of up to usualBytes is considered ordinary, which is enough for any float64 in
	// exponent notation, such as -1.7976931348623157e+308. longSteps is the flat charge for a slow
	// parse, and a longer text also costs one step per byte.
	const usualBytes, longSteps = 24, 256
	if len(text) > usualBytes {
		return longSteps + len(text)
	}
	// A letter before the last three bytes (the length of "100") suggests a large exponent or a
	// hexadecimal number. For example, 1e100 is charged and 1e99 is not. Digits, signs and the
	// decimal point all sort before 'A'.
	for _, b := range text[:max(len(text)-len("100"), 0)] {
		if b >= 'A' {
			return longSteps
		}
	}
	return 0
}

// Double parses a float64. It accepts the same syntax as C's strtod, except for NaN. An empty
// argument is parsed as 0.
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
