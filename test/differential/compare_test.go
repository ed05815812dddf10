//go:build redis

package differential

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// lost is the kind of a reply that never came.
const lost = '!'

// A reply is a parsed RESP value.
type reply struct {
	kind  byte // as in the protocol; '_' for every null that is no array
	text  string
	items []reply // of a map: keys and values in turn
}

// parse reads one value and returns the rest.
func parse(raw string) (reply, string) {
	line, rest, _ := strings.Cut(raw, "\r\n")
	if line == "" || strings.HasPrefix(raw, "lost: ") {
		return reply{kind: lost, text: raw}, ""
	}
	r := reply{kind: line[0], text: line[1:]}
	n, _ := strconv.Atoi(r.text)
	switch r.kind {
	case '$', '=':
		if n >= 0 {
			r.text = rest[:n]
			rest = rest[n+2:]
		} else {
			r.kind = '_'
		}
		return r, rest
	case '%':
		n *= 2
	case '*', '~', '>':
	default:
		return r, rest
	}
	r.text = ""
	if n < 0 {
		r.text = "null"
	}
	for range n {
		var item reply
		item, rest = parse(rest)
		r.items = append(r.items, item)
	}
	return r, rest
}

// String is the reply in a short form, such as *[:1 "a"].
func (r reply) String() string {
	switch r.kind {
	case '*', '~', '>', '%':
		list := make([]string, len(r.items))
		for i, item := range r.items {
			list[i] = item.String()
		}
		return string(r.kind) + r.text + "[" + strings.Join(list, " ") + "]"
	case '$':
		return strconv.Quote(r.text)
	}
	return string(r.kind) + r.text
}

// same compares replies as step.how tells:
//
//	""          literally, but see sameText
//	fixed       the same; the arguments are never spoiled, because the command could block for ever
//	unordered   arrays of equal elements in any order, at any depth
//	pairs       the same, but elements belong together in pairs
//	shape       the type and the number of elements
//	time        numbers may differ by what the test's duration explains
//	idle        the same for idle times within a reply; and it ignores the statistics of Redis's own data structures
//	claimed     literally, but without the idle times of entries that XREADGROUP has claimed
//	claims      the same, in any order
func same(s step, a, b reply) bool { return equal(s.how, a, b) }

func equal(how string, a, b reply) bool {
	switch how {
	case "unordered", "pairs":
		return canonical(how, a) == canonical(how, b)
	case "claimed":
		return equal("", withoutIdle(a), withoutIdle(b))
	case "claims":
		return equal("unordered", withoutIdle(a), withoutIdle(b))
	case "shape":
		return a.kind == b.kind && len(a.items) == len(b.items) && (a.kind != '-' || a.text == b.text)
	case "time", "idle":
		if a.kind == ':' && b.kind == ':' {
			return near(a.text, b.text)
		}
		if a.kind != b.kind || a.text != b.text || len(a.items) != len(b.items) {
			return false
		}
		for i := range a.items {
			inner := how
			if how == "idle" && a.items[i].kind == ':' && !isTime(a.items, i) {
				inner = ""
			}
			if !equal(inner, a.items[i], b.items[i]) && !(i > 0 && strings.HasPrefix(a.items[i-1].text, "radix-tree-")) {
				return false
			}
		}
		return true
	}
	return a.kind == b.kind && sameText(a.text, b.text) && slices.EqualFunc(a.items, b.items, func(x, y reply) bool { return equal(how, x, y) })
}

// withoutIdle removes the third element of each claimed entry: ID, fields, idle time, deliveries.
func withoutIdle(r reply) reply {
	r.items = slices.Clone(r.items)
	if len(r.items) == 4 && r.items[2].kind == ':' {
		r.items = slices.Delete(r.items, 2, 3)
	}
	for i := range r.items {
		r.items[i] = withoutIdle(r.items[i])
	}
	return r
}

// sameText compares texts. The last figure of a calculated distance depends on the functions for sines and cosines.
func sameText(a, b string) bool {
	x, err1 := strconv.ParseFloat(a, 64)
	y, err2 := strconv.ParseFloat(b, 64)
	return a == b ||
		(err1 == nil && err2 == nil && len(a) > 15 && strings.Contains(a, ".") && math.Abs(x-y) <= 1e-15*math.Abs(x))
}

// isTime reports whether element i is an idle time or the time of a delivery: the value of a field with such a name, or
// the number before the last one of a pending entry.
func isTime(items []reply, i int) bool {
	if i > 0 && slices.Contains([]string{"idle", "inactive", "seen-time", "active-time"}, items[i-1].text) {
		return true
	}
	return i == len(items)-2 && items[i+1].kind == ':' && items[0].kind == '$'
}

func near(a, b string) bool {
	x, err1 := strconv.ParseInt(a, 10, 64)
	y, err2 := strconv.ParseInt(b, 10, 64)
	const tolerance = 5000 // ms; TTL and EXPIRETIME count seconds, and differ by less
	return a == b || (err1 == nil && err2 == nil && x >= 0 && y >= 0 && max(x, y)-min(x, y) < tolerance)
}

func canonical(how string, r reply) string {
	if r.items == nil {
		return r.String()
	}
	var list []string
	size := 1
	if (how == "pairs" || r.kind == '%') && len(r.items)%2 == 0 && r.items[0].items == nil && r.items[len(r.items)-1].items == nil {
		size = 2
	}
	for pair := range slices.Chunk(r.items, size) {
		text := ""
		for _, item := range pair {
			text += " " + canonical(how, item)
		}
		list = append(list, text)
	}
	slices.Sort(list)
	return string(r.kind) + "[" + strings.Join(list, ",") + "]"
}
