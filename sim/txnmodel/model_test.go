package main

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

var update = flag.Bool("update", false, "regenerate testdata/counter-examples.txt")

// This test runs 200 random scenarios (5,000 in a long test run), each with one random order of
// events. At least one batch must commit, so that the test cannot pass by doing nothing.
func TestProtocol_NoRandomWalkBreaksIt(t *testing.T) {
	if m, res := search("", correct, suite.Size(200, 5000), 0); res.violation != none || res.commits == 0 {
		t.Errorf("want at least one commit and no violations, got:\n%s", describe(m, res))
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
