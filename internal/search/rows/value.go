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

// kind is the type of a value. Its numbers are sent to other nodes.
type kind uint8

const (
	absent kind = iota // the document has no such field, so the reply leaves it out
	null
	number
	text
	list
)

// value is one cell of a row.
type value struct {
	kind   kind
	number float64
	text   string
	list   []value
}

const (
	valueBytes   = 56 // the size of a value without its text and list
	rowBytes     = 64 // the size of a row without its key and values
	maxListDepth = 3  // the state of FIRST_VALUE is a list that contains a row, which can contain lists
)

// numberOf adds 0 to turn -0 into 0. Otherwise they would be two groups that look the same.
func numberOf(n float64) value { return value{kind: number, number: n + 0} }

func textOf(s string) value   { return value{kind: text, text: s} }
func listOf(l ...value) value { return value{kind: list, list: l} }

func truthOf(b bool) value {
	if b {
		return numberOf(1)
	}
	return numberOf(0)
}

func (v *value) isEmpty() bool { return v.kind <= null }
func (v value) isTrue() bool   { return v.number != 0 || v.text != "" || len(v.list) > 0 }

// asNumber returns a number, or the number that a text spells.
func (v *value) asNumber() (float64, bool) {
	if v.kind == text {
		return resp.ParseDouble([]byte(v.text))
	}
	return v.number, v.kind == number
}

// String returns a text, or a number as Redis's query engine prints it: an integer in full, and any
// other number with 12 significant digits.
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

// compareValues is a total order. Unlike the operators of an expression, it never converts a value.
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

// sizeOf returns the memory of values, in bytes.
func sizeOf(values ...value) (bytes int) {
	for i := range values {
		bytes += valueBytes + len(values[i].text) + sizeOf(values[i].list...)
	}
	return bytes
}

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

// decodeValues reads n values, and charges their memory.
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
