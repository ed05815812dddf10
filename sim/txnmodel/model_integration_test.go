//go:build integration || long

package main

import (
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

// This test searches each scenario exhaustively with the correct protocol. A search that stops at
// the limit of a million states proves nothing, so it fails too. Only long test runs include the
// scenarios that are not listed in quick.
func TestProtocol_NoOrderOfEventsBreaksIt(t *testing.T) {
	quick := " readers read-locks sessions absent two-keys expiry renewal backup-and-job old-reads large "
	for _, sc := range scenarios {
		if !suite.Long && !strings.Contains(quick, " "+sc.name+" ") {
			continue
		}
		if m, res := search(sc.name, correct, 0, 1_000_000); res.violation != none || !res.complete {
			t.Errorf("want a complete search without violations, got:\n%s", describe(m, res))
		}
	}
}
