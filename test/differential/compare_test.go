//go:build redis

package differential

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// This file parses RESP replies and decides whether a reply from VegaDB is equivalent to the one
// from Redis. Many replies legitimately differ, for example in element order or in elapsed time, so
// each command in testdata/commands.txt can select a comparison mode (see same).

// lost is the reply kind used when no reply arrived.
const lost = '!'

// A reply is a parsed RESP value.
type reply struct {
	kind  byte // RESP type byte; '_' for every null except a null array
	text  string
	items []reply // for a map, alternating keys and values
}

// parse parses one value from raw, and returns it with the remaining input.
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
			// Skip the string and its trailing CRLF.
			rest = rest[n+2:]
		} else {
			r.kind = '_'
		}
		return r, rest
	case '%':
		// A map's header counts pairs.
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

// String formats the reply compactly, for example as *[:1 "a"].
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

// same reports whether two replies are equivalent. The comparison mode is given by s.mode:
//
//	""          compare literally, except as described for sameText
//	fixed       like "", but the generator never mutates the arguments, because the command could block forever
//	unordered   ignore the order of array elements, at any depth
//	pairs       like unordered, but keep adjacent elements together as pairs
//	shape       compare only the type and the number of elements
//	time        allow numbers to differ by as much as the test's running time can explain
//	idle        like time, but only for idle times; also ignore statistics on Redis's internal data structures
//	claimed     compare literally, ignoring the idle times of entries that XREADGROUP has claimed
//	claims      like claimed, but in any order
func same(s step, a, b reply) bool { return equal(s.mode, a, b) }

// equal compares two replies in the given mode. See same for the list of modes.
func equal(mode string, a, b reply) bool {
	switch mode {
	case "unordered", "pairs":
		return canonical(mode, a) == canonical(mode, b)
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
			// In idle mode, integers that are not times must match exactly.
			inner := mode
			if mode == "idle" && a.items[i].kind == ':' && !isTime(a.items, i) {
				inner = ""
			}
			// The radix-tree-* fields of XINFO describe Redis's internal storage, so their values
			// may differ.
			if !equal(inner, a.items[i], b.items[i]) && !(i > 0 && strings.HasPrefix(a.items[i-1].text, "radix-tree-")) {
				return false
			}
		}
		return true
	}
	return a.kind == b.kind && sameText(a.text, b.text) && slices.EqualFunc(a.items, b.items, func(x, y reply) bool {
		return equal(mode, x, y)
	})
}

// withoutIdle removes the idle time from each claimed entry. Such an entry has four elements: the
// ID, the fields, the idle time and the delivery count.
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

// sameText reports whether two strings are equal, allowing long floating-point numbers to differ in
// the last digit. The last digit of a computed distance depends on the implementation of sine and
// cosine.
func sameText(a, b string) bool {
	x, err1 := strconv.ParseFloat(a, 64)
	y, err2 := strconv.ParseFloat(b, 64)
	return a == b ||
		(err1 == nil && err2 == nil && len(a) > 15 && strings.Contains(a, ".") && math.Abs(x-y) <= 1e-15*math.Abs(x))
}

// isTime reports whether items[i] is an idle time or a delivery time. That is the case if it is the
// value of a field with such a name, or the second-to-last number of a pending entry.
func isTime(items []reply, i int) bool {
	if i > 0 && slices.Contains([]string{"idle", "inactive", "seen-time", "active-time"}, items[i-1].text) {
		return true
	}
	return i == len(items)-2 && items[i+1].kind == ':' && items[0].kind == '$'
}

// near reports whether two times, given as decimal strings, are close enough to count as equal.
// Negative values, such as the -1 that TTL returns, must match exactly.
func near(a, b string) bool {
	x, err1 := strconv.ParseInt(a, 10, 64)
	y, err2 := strconv.ParseInt(b, 10, 64)
	// The tolerance is in milliseconds. TTL and EXPIRETIME count seconds, so they differ by less.
	const tolerance = 5000
	return a == b || (err1 == nil && err2 == nil && x >= 0 && y >= 0 && max(x, y)-min(x, y) < tolerance)
}

// canonical formats a reply with the elements of every array sorted, so that replies can be
// compared regardless of order.
func canonical(mode string, r reply) string {
	if r.items == nil {
		return r.String()
	}
	var list []string
	// Sort flat lists of fields and values in pairs, so that each value stays with its field.
	size := 1
	if (mode == "pairs" || r.kind == '%') && len(r.items)%2 == 0 && r.items[0].items == nil &&
		r.items[len(r.items)-1].items == nil {
		size = 2
	}
	for pair := range slices.Chunk(r.items, size) {
		text := ""
		for _, item := range pair {
			text += " " + canonical(mode, item)
		}
		list = append(list, text)
	}
	slices.Sort(list)
	return string(r.kind) + "[" + strings.Join(list, ",") + "]"
}
