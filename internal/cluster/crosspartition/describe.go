package crosspartition

import (
	"slices"
	"strconv"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/wire"
)

const (
	// MaxKeys is the maximum number of keys that Describe examines per request.
	MaxKeys = 16

	maxPatterns  = 3
	maxSegments  = 4
	maxWordBytes = 24 // longer segments are treated as IDs
	maxNameBytes = 64
)

// Describe classifies a request by its command or script and its key patterns, and suggests a hash
// tag that would put the keys into one partition. The keys must be given as the client sent them.
// The count in the result is left at zero.
//
// Each key is split into segments at its colons. Its pattern replaces the last segment with *, and
// also every segment that looks like an ID, such as one that contains a digit. The suggested hash
// tag is an ID shared by all keys or, failing that, their common prefix:
//
//	keys                          patterns          with a hash tag
//	user:42 cart:42               cart:* user:*     cart:{*} user:{*}
//	bull:mail:wait bull:mail:17   bull:mail:*       {bull:mail}:*
//	stock:tea orders              * stock:*         none
func Describe(request string, keys []string) wire.CrossPartitionRequest {
	c := wire.CrossPartitionRequest{Request: printable(request[:min(len(request), maxNameBytes)])}
	var segmented [][]string
	hasTags := false
	for _, key := range keys[:min(len(keys), MaxKeys)] {
		segmented = append(segmented, strings.SplitN(key, ":", maxSegments))
		hasTags = hasTags || strings.Contains(key, "{")
	}
	// The empty range yields the patterns without a hash tag.
	c.Keys = patterns(segmented, func([]string) (from, to int) { return 0, 0 })
	if hasTags || len(segmented) < 2 { // a second tag would have no effect
		return c
	}
	if id, ok := commonID(segmented); ok {
		c.Tagged = patterns(segmented, func(key []string) (from, to int) {
			at := slices.Index(key, id)
			return at, at + 1
		})
	} else if n := commonPrefixLen(segmented); n > 0 {
		c.Tagged = patterns(segmented, func([]string) (from, to int) { return 0, n })
	}
	return c
}

// patterns returns up to maxPatterns distinct patterns for the keys, in sorted order. The tag
// function returns the range of a key's segments to enclose in braces.
func patterns(keys [][]string, tag func(key []string) (from, to int)) (result []string) {
	for _, key := range keys {
		parts := make([]string, len(key))
		for i, segment := range key {
			parts[i] = "*"
			if i < len(key)-1 && !isID(segment) {
				parts[i] = printable(segment)
			}
		}
		if from, to := tag(key); from < to {
			parts[from] = "{" + parts[from]
			parts[to-1] += "}"
		}
		result = append(result, strings.Join(parts, ":"))
	}
	slices.Sort(result)
	result = slices.Compact(result)
	return slices.Clone(result[:min(len(result), maxPatterns)])
}

// isID reports whether a key segment looks like an identifier, such as a number, a hash or an email
// address, rather than a fixed word.
func isID(segment string) bool {
	return len(segment) > maxWordBytes || strings.ContainsAny(segment, "0123456789@")
}

// commonID returns an ID segment that appears in every key, if there is one.
func commonID(keys [][]string) (id string, ok bool) {
	for _, segment := range keys[0] {
		missing := func(key []string) bool { return !slices.Contains(key, segment) }
		if isID(segment) && !slices.ContainsFunc(keys, missing) {
			return segment, true
		}
	}
	return "", false
}

// commonPrefixLen returns the number of leading segments that all keys share.
func commonPrefixLen(keys [][]string) (n int) {
	differs := func(key []string) bool { return len(key) <= n || key[n] != keys[0][n] }
	for !slices.ContainsFunc(keys, differs) {
		n++
	}
	return n
}

// printable replaces invalid UTF-8 and non-printable characters with '?', so that the text is safe
// to show on a terminal and to encode as JSON.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if !strconv.IsPrint(r) {
			return '?'
		}
		return r
	}, strings.Clone(strings.ToValidUTF8(text, "?")))
}
