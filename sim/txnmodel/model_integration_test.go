//go:build integration || long

package main

import (
	"os"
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

// A shortcut is a deliberately incorrect simplification of the protocol. Finding a counterexample
// for each one shows that the model can detect real bugs. The counterexamples must match the golden
// file.
func TestShortcuts_EachHasItsCounterExample(t *testing.T) {
	const path = "testdata/counter-examples.txt"
	var got strings.Builder
	// Search exhaustively (zero random walks) for every shortcut (no name filter), visiting up to a
	// million states for each.
	if !refute(&got, "", 0, 1_000_000) {
		t.Fatalf("at least one shortcut has no counterexample:\n%s", &got)
	}
	if *update {
		if err := os.WriteFile(path, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(path); err != nil || string(want) != got.String() {
		t.Errorf("counterexamples do not match %s (read error: %v); to update it, run go test "+
			"./sim/txnmodel -update", path, err)
	}
}
