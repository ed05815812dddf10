//go:build integration || long

package searchreplies

import (
	"encoding/hex"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
)

// This file decides whether VegaDB's reply to a search command equals the reply recorded from
// Redis. Both replies are first converted to a common representation (fromRESP and fromJSON) and
// then normalized, which removes the differences that the scenario allows, such as row order. The
// package comment describes the scenario's fields.

// A reply is represented as nil, an int64, a string, a []any, or one of the following types. Simple
// strings and bulk strings are not distinguished.
type (
	errorReply string
	double     string
	set        []any
	mapping    []any // name-value pairs, in any order
)

// fromJSON converts a recorded reply or argument.
func fromJSON(x any) any {
	switch x := x.(type) {
	case float64:
		return int64(x)
	case []any:
		return convertAll(x, fromJSON)
	case map[string]any:
		for kind, content := range x {
			text, _ := content.(string)
			items, _ := fromJSON(content).([]any)
			switch kind {
			case "hex":
				decoded, _ := hex.DecodeString(text)
				return string(decoded)
			case "status":
				return text
			case "error":
				return errorReply(text)
			case "double":
				return double(text)
			case "set":
				return set(items)
			case "map":
				return mapping(items)
			}
		}
	}
	return x
}

// fromRESP converts a reply from the server.
func fromRESP(v resp.Value) any {
	items := convertAll(v.Elements, fromRESP)
	if v.Null {
		return nil
	}
	// Kind is the RESP type byte: ':' integer, '-' error, ',' double, '*' array, '~' set and '%'
	// map.
	switch v.Kind {
	case ':':
		return v.N
	case '-':
		return errorReply(v.Bulk)
	case ',':
		return double(v.Bulk)
	case '*':
		return items
	case '~':
		return set(items)
	case '%':
		return mapping(chunks(items, 2))
	}
	return string(v.Bulk)
}

func convertAll[T any](items []T, convert func(T) any) []any {
	converted := make([]any, len(items))
	for i, item := range items {
		converted[i] = convert(item)
	}
	return converted
}

// chunks groups items into slices of the given size.
func chunks(items []any, size int) (all []any) {
	for chunk := range slices.Chunk(items, size) {
		all = append(all, chunk)
	}
	return all
}

// rewritePairs applies change to each name and value of a map, or of the flat array that represents
// a map in RESP2. A pair is omitted if change returns false. The result is compared without regard
// to order.
func rewritePairs(reply any, change func(name, value any) (changed any, keep bool)) any {
	pairs, isMap := reply.(mapping)
	if array, ok := reply.([]any); ok && len(array)%2 == 0 {
		pairs = chunks(array, 2)
	} else if !isMap {
		return reply
	}
	var kept []any
	for _, pair := range pairs {
		name := pair.([]any)[0]
		if value, keep := change(name, pair.([]any)[1]); keep {
			kept = append(kept, []any{name, value})
		}
	}
	if isMap {
		return mapping(kept)
	}
	return set(kept)
}

// normalize removes the parts of a reply that are not compared, and converts anything without a
// defined order to a set.
func (s *scenario) normalize(reply any) any {
	array, isArray := reply.([]any)
	switch name := s.command[0]; {
	case s.Pick != nil:
		return rewritePairs(reply, func(name, value any) (any, bool) {
			text, _ := name.(string)
			return value, slices.Contains(s.Pick, text)
		})
	// Cursor IDs are arbitrary, so compare only whether the cursor is exhausted.
	case hasCursor(s.command) && len(array) == 2:
		return []any{s.normalizeResults(array[0]), array[1] != int64(0)}
	case name == "FT.SEARCH" || name == "FT.AGGREGATE":
		return s.normalizeResults(reply)
	case name == "FT.HYBRID":
		return rewritePairs(reply, func(name, value any) (any, bool) {
			if rows, ok := value.([]any); ok {
				value = convertAll(rows, s.normalizeFields)
			}
			return value, name != "execution_time"
		})
	case isArray:
		return s.normalizeRows(array)
	}
	return reply
}

// normalizeResults normalizes a reply to FT.SEARCH or FT.AGGREGATE. In RESP2 the reply is an array
// that starts with the total count, and in RESP3 it is a map.
func (s *scenario) normalizeResults(reply any) any {
	if array, ok := reply.([]any); ok && len(array) > 0 {
		rows := convertAll(array[1:], s.normalizeFields)
		if s.command[0] == "FT.SEARCH" {
			rows = chunks(rows, s.elementsPerDocument())
		}
		return []any{s.normalizeTotal(array[0]), s.normalizeRows(rows)}
	}
	return rewritePairs(reply, func(name, value any) (any, bool) {
		if rows, ok := value.([]any); ok && name == "results" {
			value = s.normalizeRows(convertAll(rows, func(row any) any {
				return rewritePairs(row, func(name, value any) (any, bool) {
					if name == "extra_attributes" {
						value = s.normalizeFields(value)
					}
					return value, true
				})
			}))
		}
		if name == "total_results" {
			value = s.normalizeTotal(value)
		}
		return value, true
	})
}

// elementsPerDocument returns how many array elements each document occupies in a RESP2 reply to
// FT.SEARCH: its key, its fields unless they are omitted, and one for each WITH option.
func (s *scenario) elementsPerDocument() int {
	n := 2
	if line := strings.Join(s.command, " ") + " "; strings.Contains(line, " NOCONTENT ") ||
		strings.Contains(line, " RETURN 0 ") {
		n = 1
	}
	for _, option := range []string{"WITHSCORES", "WITHPAYLOADS", "WITHSORTKEYS"} {
		if slices.Contains(s.command, option) {
			n++
		}
	}
	return n
}

// normalizeTotal returns count, or nil if the scenario ignores the total.
func (s *scenario) normalizeTotal(count any) any {
	if s.Total == "any" {
		return nil
	}
	return count
}

// normalizeRows converts rows to a set if the scenario ignores their order.
func (s *scenario) normalizeRows(rows []any) any {
	if s.Order == "any" {
		return set(rows)
	}
	return rows
}

// normalizeFields makes the order of a row's fields irrelevant, and also the order within list
// values if the scenario ignores it.
func (s *scenario) normalizeFields(row any) any {
	return rewritePairs(row, func(_, value any) (any, bool) {
		if list, ok := value.([]any); ok && s.Lists == "any" {
			value = set(list)
		}
		return value, true
	})
}

// equal reports whether two normalized replies are equal. The text of an expected error is not
// compared: any error other than "unknown command" is accepted if it contains s.Match.
func (s *scenario) equal(want, got any) bool {
	switch want := want.(type) {
	case errorReply:
		got, ok := got.(errorReply)
		text := strings.ToLower(string(got))
		return ok && !strings.Contains(text, "unknown command") && strings.Contains(text, strings.ToLower(s.Match))
	case []any:
		got, ok := got.([]any)
		return ok && slices.EqualFunc(want, got, s.equal)
	case set:
		got, ok := got.(set)
		return ok && s.equalInAnyOrder(want, got)
	case mapping:
		got, ok := got.(mapping)
		return ok && s.equalInAnyOrder(want, got)
	case double:
		got, ok := got.(double)
		return ok && isClose(string(want), string(got), max(s.Tol, 1e-15))
	case string:
		got, ok := got.(string)
		return ok && (want == got || (s.Tol > 0 && isClose(want, got, s.Tol)))
	}
	return want == got
}

func (s *scenario) equalInAnyOrder(want, got []any) bool {
	unmatched := slices.Clone(got)
	for _, item := range want {
		i := slices.IndexFunc(unmatched, func(other any) bool { return s.equal(item, other) })
		if i < 0 {
			return false
		}
		unmatched = slices.Delete(unmatched, i, i+1)
	}
	return len(unmatched) == 0
}

// isClose reports whether a and b are identical, or are numbers within the given relative
// tolerance. Magnitudes below 0.1 count as 0.1, so that numbers near zero can match.
func isClose(a, b string, tolerance float64) bool {
	x, errX := strconv.ParseFloat(a, 64)
	y, errY := strconv.ParseFloat(b, 64)
	areFinite := errX == nil && errY == nil && !math.IsInf(x-y, 0)
	return a == b || (areFinite && math.Abs(x-y) <= tolerance*max(math.Abs(x), math.Abs(y), 0.1))
}
