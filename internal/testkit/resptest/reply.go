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

// Wanted replies that have no Go value of their own.
const (
	Any      wildcard = "anything but an error"
	AnyInt   wildcard = "an integer"
	NilArray wildcard = "a null array" // of RESP2, as from an aborted EXEC
)

const lostPrefix = "lost: "

// Lost reports whether a reply stands for a broken connection or a timeout.
func Lost(reply string) bool { return strings.HasPrefix(reply, lostPrefix) }

// Split returns each of several replies. Bytes at the end that are not a reply become the last element.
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

// Match reports whether replies consists of exactly the wanted ones. The package comment lists their forms.
func Match(replies string, want ...any) bool {
	return slices.EqualFunc(Split(replies), want, matchOne)
}

func matchOne(reply string, want any) bool {
	r, elements, ok := resp.CutReply([]byte(reply))
	if !ok {
		return false
	}
	switch want := want.(type) {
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
	panic(fmt.Sprintf("resptest: a wanted reply cannot have the type %T", want))
}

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

func isAggregate(r resp.Reply) bool { return !r.Null && strings.IndexByte("*~%>", r.Kind) >= 0 }

// Format returns replies on one line, such as "OK [a 1 (nil)] -ERR syntax error".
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

// Strings returns the texts and numbers in replies, without their types and structure. A null is "nil".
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

// Words returns the [Strings] of replies with spaces between them.
func Words(replies string) string { return strings.Join(Strings(replies), " ") }
