package resptest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

type (
	// Push matches a push message with these elements.
	Push []any
	// Contains matches a reply whose bytes include this text.
	Contains string

	wildcard string
)

// Matchers for expected replies that cannot be written as an ordinary Go value.
const (
	Any      wildcard = "anything but an error"
	AnyInt   wildcard = "an integer"
	NilArray wildcard = "a null array" // RESP2 only, as from an aborted EXEC
)

const lostPrefix = "lost: "

// Lost reports whether reply describes a broken connection or a timeout rather than a reply from
// the server.
func Lost(reply string) bool { return strings.HasPrefix(reply, lostPrefix) }

// Split splits concatenated replies into individual ones. Trailing bytes that do not form a
// complete reply are returned as the last element.
func Split(replies string) (all []string) {
	for rest := []byte(replies); len(rest) > 0; {
		reply, after, ok := resp.CutValue(rest)
		if !ok {
			return append(all, string(rest))
		}
		all = append(all, string(reply))
		rest = after
	}
	return all
}

// Elements returns the replies inside an array, set, map or push message.
func Elements(reply string) []string {
	_, elements, _ := resp.CutReply([]byte(reply))
	return Split(string(elements))
}

// Match reports whether the concatenated replies match want exactly, in number and in order. The
// package comment describes the values that want may contain.
func Match(replies string, want ...any) bool {
	return slices.EqualFunc(Split(replies), want, matchOne)
}

// matchOne reports whether a single reply matches want. A reply's Kind is its RESP type byte: ':'
// for an integer, '*' for an array and '>' for a push message.
func matchOne(reply string, want any) bool {
	r, elements, ok := resp.CutReply([]byte(reply))
	if !ok {
		return false
	}
	switch want := want.(type) {
	// A null array is excluded here, because only NilArray matches it.
	case nil:
		return r.Null && r.Kind != '*'
	case int, int64, uint64:
		return r.Kind == ':' && fmt.Sprint(r.N) == fmt.Sprintf("%v", want)
	case string:
		return matchText(r, want)
	case []any:
		return isAggregate(r) && r.Kind != '>' && Match(string(elements), want...)
	case Push:
		return r.Kind == '>' && Match(string(elements), want...)
	case Contains:
		return strings.Contains(reply, string(want))
	case wildcard:
		switch want {
		case Any:
			return r.Err() == nil
		case AnyInt:
			return r.Kind == ':'
		case NilArray:
			return r.Null && r.Kind == '*'
		}
	}
	panic(fmt.Sprintf("resptest: unsupported type %T for an expected reply", want))
}

// matchText reports whether r is a string or an error whose text equals want, or starts with it if
// want ends in "...". Except for bulk and verbatim strings, the text includes the type prefix, as
// in "+OK".
func matchText(r resp.Reply, want string) bool {
	if r.Null || r.Kind == ':' || isAggregate(r) {
		return false
	}
	got := string(r.Bulk)
	if r.Kind != '$' && r.Kind != '=' {
		got = string(r.Kind) + got
	}
	if prefix, ok := strings.CutSuffix(want, "..."); ok {
		return strings.HasPrefix(got, prefix)
	}
	return got == want
}

// isAggregate reports whether r is a non-null array, set, map or push message.
func isAggregate(r resp.Reply) bool { return !r.Null && strings.IndexByte("*~%>", r.Kind) >= 0 }

// Format renders replies on one line, as in "OK [a 1 (nil)] -ERR syntax error".
func Format(replies string) string {
	var parts []string
	for _, reply := range Split(replies) {
		r, elements, ok := resp.CutReply([]byte(reply))
		switch {
		case !ok:
			parts = append(parts, reply)
		case r.Null:
			parts = append(parts, "(nil)")
		case r.Err() != nil:
			parts = append(parts, "-"+string(r.Bulk))
		case isAggregate(r):
			parts = append(parts, "["+Format(string(elements))+"]")
		default:
			parts = append(parts, Words(reply))
		}
	}
	return strings.Join(parts, " ")
}

// Strings flattens replies into a list of their strings and numbers, discarding types and nesting.
// A null becomes "nil".
func Strings(replies string) (all []string) {
	for rest := []byte(replies); len(rest) > 0; {
		r, after, ok := resp.CutReply(rest)
		switch {
		case !ok:
			return append(all, string(rest))
		case r.Null:
			all = append(all, "nil")
		case r.Kind == ':':
			all = append(all, strconv.FormatInt(r.N, 10))
		case !isAggregate(r):
			all = append(all, string(r.Bulk))
		}
		rest = after
	}
	return all
}

// Words returns the [Strings] of replies, joined by spaces.
func Words(replies string) string { return strings.Join(Strings(replies), " ") }
