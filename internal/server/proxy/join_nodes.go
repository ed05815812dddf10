package proxy

import (
	"bytes"
	"slices"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/request"
)

// The functions in this file merge the RESP replies that several nodes returned for the same
// command. They require at least one reply. If a reply does not have the expected type, for example
// because it is an error, that reply becomes the result.

// AnyOK returns OK if any node replied OK, and otherwise the first reply.
func AnyOK(replies [][]byte) []byte {
	return replies[max(0, slices.IndexFunc(replies, func(r []byte) bool { return string(r) == "+OK\r\n" }))]
}

// MergeKillReplies merges the replies to SCRIPT KILL. It returns OK if any node killed a script.
// Otherwise it prefers the error from a node that is running a script over NOTBUSY.
func MergeKillReplies(replies [][]byte) []byte {
	isIdle := func(r []byte) bool { return request.ErrorCode(r) == "NOTBUSY" }
	if busy := slices.DeleteFunc(slices.Clone(replies), isIdle); len(busy) > 0 {
		return AnyOK(busy)
	}
	return replies[0]
}

// Concat concatenates text replies, which are bulk strings in RESP2 and verbatim strings in RESP3.
func Concat(replies [][]byte) []byte {
	w := resp.Writer{Proto: 2}
	var all []byte
	for _, reply := range replies {
		text := BulkText(reply)
		// The first byte is the RESP type: '-' is an error, and '=' is a verbatim string, which
		// starts with its format.
		switch reply[0] {
		case '-':
			return reply
		case '=':
			w.Proto = 3
			text = bytes.TrimPrefix(text, []byte("txt:"))
		}
		all = append(all, text...)
	}
	w.Verbatim("txt", string(all))
	return w.Buf
}

// Union merges array replies into one sorted array without duplicates.
func Union(replies [][]byte) []byte {
	var all [][]byte
	for _, reply := range replies {
		elements, ok := request.Elements(reply, -1)
		if !ok {
			return reply
		}
		all = append(all, elements...)
	}
	slices.SortFunc(all, bytes.Compare)
	return request.Array(slices.CompactFunc(all, bytes.Equal))
}

// Filter removes the elements for which keep returns false from an array of bulk strings. Other
// replies, such as errors, are returned unchanged.
func Filter(reply []byte, keep func(text []byte) bool) []byte {
	elements, ok := request.Elements(reply, -1)
	if !ok {
		return reply
	}
	return request.Array(slices.DeleteFunc(elements, func(e []byte) bool { return !keep(BulkText(e)) }))
}

// BulkText returns the contents of a bulk string reply.
func BulkText(reply []byte) []byte {
	_, text, _ := bytes.Cut(reply, []byte("\r\n"))
	return bytes.TrimSuffix(text, []byte("\r\n"))
}

// Sum adds up integer replies. Arrays are summed element by element, so [news 1] and [news 2] yield
// [news 3].
func Sum(replies [][]byte) []byte {
	// The first array may have any length (-1), and the others must match it.
	first, isArray := request.Elements(replies[0], -1)
	n := len(first)
	if !isArray {
		return sumIntegers(replies)
	}
	columns := make([][][]byte, n)
	for _, reply := range replies {
		elements, ok := request.Elements(reply, n)
		if !ok {
			return reply
		}
		for i, e := range elements {
			columns[i] = append(columns[i], e)
		}
	}
	sums := make([][]byte, n)
	for i := range sums {
		sums[i] = sumIntegers(columns[i])
	}
	return request.Array(sums)
}

// sumIntegers returns the sum of integer replies, or the first reply that is not an integer.
func sumIntegers(replies [][]byte) []byte {
	var sum int64
	for _, reply := range replies {
		n, ok := intReply(reply)
		if !ok {
			return reply
		}
		sum += n
	}
	var w resp.Writer
	w.Int(sum)
	return w.Buf
}

// intReply parses a reply that consists of exactly one integer.
func intReply(reply []byte) (n int64, ok bool) {
	r, rest, ok := resp.CutReply(reply)
	return r.N, ok && r.Kind == ':' && len(rest) == 0
}

// isInt reports whether a reply is the given integer.
func isInt(reply []byte, want int64) bool {
	n, ok := intReply(reply)
	return ok && n == want
}
