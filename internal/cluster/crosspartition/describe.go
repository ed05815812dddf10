package crosspartition

import (
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// MaxKeys is the number of a request's keys that Describe needs at most.
	MaxKeys = 16

	maxPatterns  = 3
	maxSegments  = 4
	maxWordBytes = 24 // a longer segment counts as an id
	maxNameBytes = 64
)

// Describe returns the kind of a request, without a count. keys are as clients see them.
//
// A key is divided at its colons. Its pattern has * for each id, which is a segment with a digit, and for
// its last segment. The suggested hash tag is an id that all keys have, otherwise their common beginning:
//
//	keys                          patterns          with a hash tag
//	user:42 cart:42               cart:* user:*     cart:{*} user:{*}
//	bull:mail:wait bull:mail:17   bull:mail:*       {bull:mail}:*
//	stock:tea orders              * stock:*         none
func Describe(request string, keys []string) wire.CrossPartitionRequest {
	c := wire.CrossPartitionRequest{Request: printable(request[:min(len(request), maxNameBytes)])}
	var divided [][]string
	hasTags := false
	for _, key := range keys[:min(len(keys), MaxKeys)] {
		divided = append(divided, strings.SplitN(key, ":", maxSegments))
		hasTags = hasTags || strings.Contains(key, "{")
	}
	c.Keys = patterns(divided, func([]string) (from, to int) { return 0, 0 })
	if hasTags || len(divided) < 2 { // a second tag would have no effect
		return c
	}
	if id, ok := commonID(divided); ok {
		c.Tagged = patterns(divided, func(key []string) (from, to int) {
			at := slices.Index(key, id)
			return at, at + 1
		})
	} else if n := commonStart(divided); n > 0 {
		c.Tagged = patterns(divided, func([]string) (from, to int) { return 0, n })
	}
	return c
}

// patterns returns the first few patterns of the keys, sorted. tag says which segments of a key get braces.
func patterns(keys [][]string, tag func(key []string) (from, to int)) (all []string) {
	for _, key := range keys {
		shown := make([]string, len(key))
		for i, segment := range key {
			shown[i] = "*"
			if i < len(key)-1 && !isID(segment) {
				shown[i] = printable(segment)
			}
		}
		if from, to := tag(key); from < to {
			shown[from] = "{" + shown[from]
			shown[to-1] += "}"
		}
		all = append(all, strings.Join(shown, ":"))
	}
	slices.Sort(all)
	all = slices.Compact(all)
	return slices.Clone(all[:min(len(all), maxPatterns)])
}

func isID(segment string) bool {
	return len(segment) > maxWordBytes || strings.ContainsAny(segment, "0123456789@")
}

// commonID returns an id that is a segment of all keys.
func commonID(keys [][]string) (id string, ok bool) {
	for _, segment := range keys[0] {
		lacks := func(key []string) bool { return !slices.Contains(key, segment) }
		if isID(segment) && !slices.ContainsFunc(keys, lacks) {
			return segment, true
		}
	}
	return "", false
}

// commonStart returns the number of segments with which all keys begin.
func commonStart(keys [][]string) (n int) {
	differs := func(key []string) bool { return len(key) <= n || key[n] != keys[0][n] }
	for !slices.ContainsFunc(keys, differs) {
		n++
	}
	return n
}

// printable replaces the bytes that could control a terminal, or that JSON cannot carry.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if !strconv.IsPrint(r) {
			return '?'
		}
		return r
	}, strings.Clone(strings.ToValidUTF8(text, "?")))
}
