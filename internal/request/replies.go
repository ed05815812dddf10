package request

import (
	"bytes"
	"cmp"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file contains helpers for inspecting RESP replies that have already been encoded, such as
// replies from other nodes and the replies to the commands in a transaction.

// ErrorCode returns the first word of an error reply, or "" if the reply is not an error.
func ErrorCode(reply []byte) string {
	if CountError(reply) == 0 {
		return ""
	}
	r, _, _ := resp.CutReply(reply)
	code, _, _ := bytes.Cut(r.Bulk, []byte(" "))
	return cmp.Or(string(code), "ERR")
}

// CountError returns 1 if reply is an error, and 0 otherwise.
func CountError(reply []byte) uint64 {
	if len(reply) > 0 && reply[0] == '-' {
		return 1
	}
	return 0
}

// ErrorExcerpt returns a copy of the beginning of an error reply, for use in statistics.
func ErrorExcerpt(reply []byte) []byte {
	const maxBytes = 200
	return bytes.Clone(reply[:min(len(reply), maxBytes)])
}

// IsNull reports whether reply is null, in any of the RESP2 or RESP3 encodings.
func IsNull(reply []byte) bool {
	r, _, ok := resp.CutReply(reply)
	return ok && r.Null
}

// Elements splits an array reply into its encoded elements. ok is false if reply is not an array,
// or if it does not have exactly n elements. A negative n accepts an array of any length.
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

// Array is the inverse of Elements.
func Array(elements [][]byte) []byte {
	var w resp.Writer
	w.Array(len(elements))
	for _, e := range elements {
		w.Raw(e)
	}
	return w.Buf
}
