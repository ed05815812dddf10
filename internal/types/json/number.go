package json

import (
	"bytes"
	"cmp"
	"math"
	"math/big"
	"strconv"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// Numbers are stored as the text that JSON.GET prints. An integer between -2^63 and 2^64-1 is
// stored exactly. Any other number is rounded to a float64, and its text always contains a decimal
// point or an exponent.

// isFloat reports whether a stored number is a float64.
func isFloat(text []byte) bool {
	for _, b := range text {
		if b == '.' || b == 'e' {
			return true
		}
	}
	return false
}

// scanNumber returns the length of the JSON number at the start of text, and whether it is an
// integer, meaning that it has no fraction or exponent. If ok is false, n is the offset of the
// syntax error.
func scanNumber(text []byte) (n int, integer, ok bool) {
	nextIs := func(a, b byte) bool { return n < len(text) && (text[n] == a || text[n] == b) }
	skipDigits := func() bool {
		start := n
		for n < len(text) && isDigit(text[n]) {
			n++
		}
		return n > start
	}
	if nextIs('-', '-') {
		n++
	}
	first := n
	if !skipDigits() {
		return n, false, false
	}
	// JSON does not allow leading zeros.
	if text[first] == '0' && n > first+1 {
		return first + 1, false, false
	}
	intEnd := n
	if nextIs('.', '.') {
		n++
		if !skipDigits() {
			return n, false, false
		}
	}
	if nextIs('e', 'E') {
		n++
		if nextIs('+', '-') {
			n++
		}
		if !skipDigits() {
			return n, false, false
		}
	}
	return n, n == intEnd, true
}

func isDigit(b byte) bool { return '0' <= b && b <= '9' }

// appendNumber appends the encoded value for a JSON number. ok is false if the number overflows a
// float64.
func appendNumber(dst, text []byte, integer bool) (_ []byte, ok bool) {
	if integer && fits64Bits(text) {
		return appendValue(dst, tagLiteral, text), true
	}
	f, err := strconv.ParseFloat(string(text), 64)
	if err != nil {
		return dst, false
	}
	return appendFloat(dst, f), true
}

// fits64Bits reports whether an integer's digits can be stored unchanged. It returns false for -0,
// which is stored as a float64.
func fits64Bits(digits []byte) bool {
	limit := "18446744073709551615"
	if digits[0] == '-' {
		limit = "-9223372036854775808"
	}
	if len(digits) == len(limit) {
		// For numbers of equal length and sign, string order is the order of their magnitudes.
		return string(digits) <= limit
	}
	return len(digits) < len(limit) && string(digits) != "-0"
}

// maxNumberBytes exceeds the size of any encoded number, including its head.
const maxNumberBytes = 32

// appendFloat appends the encoded value for a finite number, using the fewest digits that
// round-trip. The formatting matches Redis, for example 1.0, 0.00001, 1e-6 and 1.5e16.
func appendFloat(dst []byte, f float64) []byte {
	var scratch [maxNumberBytes]byte
	if abs := math.Abs(f); abs == 0 || (1e-5 <= abs && abs < 1e16) {
		text := strconv.AppendFloat(scratch[:0], f, 'f', -1, 64)
		if !isFloat(text) {
			text = append(text, ".0"...)
		}
		return appendValue(dst, tagLiteral, text)
	}
	text := strconv.AppendFloat(scratch[:0], f, 'e', -1, 64)
	// Rewrite the exponent without Go's plus sign and zero padding, so that 1e-06 becomes 1e-6.
	at := bytes.IndexByte(text, 'e') + 1
	exponent, _ := strconv.Atoi(string(text[at:]))
	return appendValue(dst, tagLiteral, strconv.AppendInt(text[:at], int64(exponent), 10))
}

// intOf returns the number v as an int64. ok is false if v is a float or is out of range.
func intOf(v value) (n int64, ok bool) { return resp.ParseInt(v.body()) }

// floatOf returns the float64 closest to the number v.
func floatOf(v value) float64 {
	f, _ := strconv.ParseFloat(string(v.body()), 64)
	return f
}

// compareNumbers compares two numbers exactly, even if they are integers that a float64 cannot
// represent.
func (d *document) compareNumbers(a, b value) int {
	x, xIsInt := intOf(a)
	y, yIsInt := intOf(b)
	if xIsInt && yIsInt {
		return cmp.Compare(x, y)
	}
	d.convert(a.body())
	d.convert(b.body())
	f := floatOf(a)
	g := floatOf(b)
	// A float64 represents every integer below 2^53 exactly.
	if f != g || math.Abs(f) < 1<<53 {
		return cmp.Compare(f, g)
	}
	// The numbers round to the same float64, but at this magnitude they can still differ.
	exact := func(v value) *big.Float {
		if isFloat(v.body()) {
			return big.NewFloat(f)
		}
		n, _ := new(big.Int).SetString(string(v.body()), 10)
		return new(big.Float).SetInt(n)
	}
	return exact(a).Cmp(exact(b))
}
