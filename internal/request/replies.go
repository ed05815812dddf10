package request

import (
	"bytes"
	"cmp"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// The functions of this file look into RESP replies that are already encoded: those of other nodes, and those of
// the commands of a transaction.

// ErrorCode returns the first word of an error reply; "" for any other reply.
func ErrorCode(reply []byte) string {
	if CountError(reply) == 0 {
		return ""
	}
	r, _, _ := resp.CutReply(reply)
	code, _, _ := bytes.Cut(r.Bulk, []byte(" "))
	return cmp.Or(string(code), "ERR")
}

// CountError returns 1 for an error reply, otherwise 0.
func CountError(reply []byte) uint64 {
	if len(reply) > 0 && reply[0] == '-' {
		return 1
	}
	return 0
}

// ErrorExcerpt returns a copy of the start of an error reply, for the statistics.
func ErrorExcerpt(reply []byte) []byte {
	const maxBytes = 200
	return bytes.Clone(reply[:min(len(reply), maxBytes)])
}

// IsNull reports whether a reply is null, in any of its forms.
func IsNull(reply []byte) bool {
	r, _, ok := resp.CutReply(reply)
	return ok && r.Null
}

// Elements returns the elements of a reply that is an array. ok is false for any other reply, and if the
// array does not have n elements. A negative n accepts any number.
func Elements(reply []byte, n int) (elements [][]byte, ok bool) {
	head, rest, ok := resp.CutReply(reply)
	isArray := ok && head.Kind == '*' && !head.Null
	if !isArray || (n >= 0 && head.N != int64(n)) {
		return nil, false
	}
	for range head.N {
		var element []byte
		element, rest, ok = resp.CutValue(rest)
		if !ok {
			return nil, false
		}
		elements = append(elements, element)
	}
	return elements, len(rest) == 0
}

// Array is the reverse of Elements.
func Array(elements [][]byte) []byte {
	var w resp.Writer
	w.Array(len(elements))
	for _, e := range elements {
		w.Raw(e)
	}
	return w.Buf
}
