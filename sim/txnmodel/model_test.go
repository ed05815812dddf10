package main

import (
	"flag"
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
