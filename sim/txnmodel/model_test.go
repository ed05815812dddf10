package main

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/testkit/suite"
)

var update = flag.Bool("update", false, "write the counter-examples anew")

func TestProtocol_NoOrderOfEventsBreaksIt(t *testing.T) {
	quick := " readers read-locks sessions absent two-keys expiry backup-and-job old-reads large "
	for _, sc := range scenarios {
		if !suite.Long && !strings.Contains(quick, " "+sc.name+" ") {
			continue
		}
		if m, res := search(sc.name, correct, 0, 1_000_000); res.fault != none || !res.complete {
			t.Error(describe(m, res))
		}
	}
}

func TestProtocol_NoRandomWalkBreaksIt(t *testing.T) {
	if m, res := search("", correct, suite.Size(200, 5000), 0); res.fault != none || res.commits == 0 {
		t.Error(describe(m, res))
	}
}

func TestShortcuts_EachHasItsCounterExample(t *testing.T) {
	const path = "testdata/counter-examples.txt"
	var got strings.Builder
	if !refute(&got, "", 0, 1_000_000) {
		t.Fatal("a shortcut is not refuted:\n", &got)
	}
	if *update {
		if err := os.WriteFile(path, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(path); err != nil || string(want) != got.String() {
		t.Errorf("%s differs (%v); if that is intended, run go test ./sim/txnmodel -update", path, err)
	}
}
