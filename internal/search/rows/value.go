package rows

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// kind is the type of a value. Its numeric values are part of the wire format and must not change.
type kind uint8

const (
	absent kind = iota // the document has no such field; omitted from the reply
	null
	number
	text
	list
)

// A value is one cell of a result row: a document field, or the result of an expression or a
// reducer. Its kind determines which of the other fields is set.
type value struct {
	kind   kind
	number float64
	text   string
	list   []value
}

const (
	valueBytes = 56 // size of a value, excluding its text and list
	rowBytes   = 64 // size of a row, excluding its key and values
	// maxListDepth limits the nesting of decoded lists. The deepest case is the state of
	// FIRST_VALUE, a list holding a row that can itself contain lists.
	maxListDepth = 3
)

// numberOf returns n as a value. Adding 0 turns -0 into 0, which would otherwise form two groups
// that look identical.
func numberOf(n float64) value { return value{kind: number, number: n + 0} }

func textOf(s string) value   { return value{kind: text, text: s} }
func listOf(l ...value) value { return value{kind: list, list: l} }

// truthOf returns 1 for true and 0 for false. There is no boolean kind.
func truthOf(b bool) value {
	if b {
		return numberOf(1)
	}
	return numberOf(0)
}

// isEmpty reports whether v is absent or null. An empty string does not count.
func (v *value) isEmpty() bool { return v.kind <= null }
func (v value) isTrue() bool   { return v.number != 0 || v.text != "" || len(v.list) > 0 }

// asNumber returns v as a number, parsing it if it is a string. It reports false if v is not
// numeric.
func (v *value) asNumber() (float64, bool) {
	if v.kind == text {
		return resp.ParseDouble([]byte(v.text))
	}
	return v.number, v.kind == number
}

// String returns the text of v. Numbers are formatted as in Redis's query engine: integers are
// printed in full, and other numbers with 12 significant digits.
func (v value) String() string {
	switch n := v.number; {
	case v.kind != number:
		return v.text
	case n == math.Trunc(n) && math.Abs(n) < 1<<63:
		return strconv.FormatInt(int64(n), 10)
	default:
		return strings.ToLower(strings.TrimPrefix(strconv.FormatFloat(n, 'g', 12, 64), "+"))
	}
}

// compareValues defines a total order on values. Unlike the comparison operators in expressions, it
// never converts between kinds.
func compareValues(a, b value) int {
	switch {
	case a.kind != b.kind:
		return cmp.Compare(a.kind, b.kind)
	case a.kind == number:
		return cmp.Compare(a.number, b.number)
	case a.kind == list:
		return slices.CompareFunc(a.list, b.list, compareValues)
	}
	return strings.Compare(a.text, b.text)
}

// sizeOf returns the memory used by values, in bytes.
func sizeOf(values ...value) (bytes int) {
	for i := range values {
		bytes += valueBytes + len(values[i].text) + sizeOf(values[i].list...)
	}
	return bytes
}

// appendValues appends the wire encoding of values to dst. Each value is a kind byte followed by
// its contents.
func appendValues(dst []byte, values ...value) []byte {
	for _, v := range values {
		dst = append(dst, byte(v.kind))
		switch v.kind {
		case number:
			dst = varint.Append(dst, math.Float64bits(v.number))
		case text:
			dst = varint.AppendBytes(dst, v.text)
		case list:
			dst = appendValues(varint.Append(dst, uint64(len(v.list))), v.list...)
		}
	}
	return dst
}

// decodeValues decodes n values that appendValues encoded, and charges the command for their
// memory. depth is the number of enclosing lists. The caller must check r.Failed.
func (e *execution) decodeValues(r *varint.Reader, n, depth int) []value {
	if depth > maxListDepth || !e.Hold(n*valueBytes) {
		r.Fail()
		return nil
	}
	values := make([]value, n)
	for i := range values {
		v := &values[i]
		v.kind = kind(r.AtMost(uint64(list)))
		switch v.kind {
		case number:
			v.number = math.Float64frombits(r.Number())
		case text:
			v.text = e.copyText(r.Bytes())
		case list:
			v.list = e.decodeValues(r, r.Count(1), depth+1)
		}
	}
	return values
}
