//go:build integration || long

package server_test

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/enginetest/harness"
)

// mostExact is the largest integer that JavaScript's numbers, which some clients parse replies into, hold exactly.
const mostExact = 1<<53 - 1

var anyInteger = regexp.MustCompile(`\b\d+\b`)

// Replies in which every number is the server's own.
func TestNumbers_ThatTheServerMakesUpAreExactInJavaScript(t *testing.T) {
	h := harness.New(t, harness.Options{})
	c := h.Connect()
	c.DoAll("SET k v", "SET k w")
	for _, request := range []string{"CLIENT ID", "HELLO 3", "CLIENT LIST", "CLUSTER SLOTS", "CLUSTER INFO",
		"DBSIZE", "LASTSAVE", "TIME", "COMMAND", "TTL k"} {
		for _, digits := range anyInteger.FindAllString(c.DoAll(request), -1) {
			if n, err := strconv.ParseUint(digits, 10, 64); len(digits) < 20 && (err != nil || n > mostExact) {
				t.Errorf("%s: %s is above 2^53-1", request, digits)
			}
		}
	}
}
