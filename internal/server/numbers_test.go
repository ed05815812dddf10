//go:build integration || long

package server_test

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
)

// maxSafeInteger is the largest integer that a JavaScript number represents exactly. Some clients
// parse integer replies into such numbers.
const maxSafeInteger = 1<<53 - 1

var anyInteger = regexp.MustCompile(`\b\d+\b`)

// Numbers that the server generates, such as client IDs and timestamps, must not exceed
// maxSafeInteger, or JavaScript clients would silently round them. This test checks replies that
// contain no client-supplied numbers. It ignores runs of 20 or more digits, which are parts of
// identifiers rather than integers.
func TestNumbers_GeneratedByTheServerAreExactInJavaScript(t *testing.T) {
	h := harness.New(t, harness.Options{})
	c := h.Connect()
	c.DoAll("SET k v", "SET k w")
	for _, request := range []string{"CLIENT ID", "HELLO 3", "CLIENT LIST", "CLUSTER SLOTS", "CLUSTER INFO",
		"DBSIZE", "LASTSAVE", "TIME", "COMMAND", "TTL k"} {
		for _, digits := range anyInteger.FindAllString(c.DoAll(request), -1) {
			if n, err := strconv.ParseUint(digits, 10, 64); len(digits) < 20 && (err != nil || n > maxSafeInteger) {
				t.Errorf("%s returned the number %s, want at most 2^53-1", request, digits)
			}
		}
	}
}
