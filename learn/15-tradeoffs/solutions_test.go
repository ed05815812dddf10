package main

import (
	"encoding/xml"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prakashpandey/vegadb/learn/hang"
)

// TestMain runs the tests under a watchdog. If the student's code loops forever or deadlocks, the
// watchdog prints where it is stuck and exits, instead of waiting for the test timeout.
func TestMain(m *testing.M) { hang.Main(m) }

// This test runs the workload on every store, and checks that each one shows the problems that
// solution.md describes. It runs on a simulated clock, so it finishes quickly and does not depend
// on the machine's load.
//
// In the workload, two clients, Ana and Ben, take turns adding to and reading a shared shopping
// cart on a three-node cluster. Ana's node is isolated from request number cutAt until request
// number healAt. A history holds one store's replies. runCourseStores returns the histories of the
// stores built in the course, and runProduct returns one for each of VegaDB's read levels.
func TestStores_HaveTheProblemsThatTheSolutionExplains(t *testing.T) {
	histories, err := runCourseStores()
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // lets sleeping goroutines exit
		product, err := runProduct()
		if err != nil {
			t.Fatal(err)
		}
		histories = append(histories, product...)
	})
	t.Log("\n" + table(histories, nil))

	form, err := os.ReadFile("prediction.txt")
	if err != nil {
		t.Fatal(err)
	}
	// The first line is for the course's stores: Raft, gossip with last write wins, and gossip with
	// versions. The second is for VegaDB at the read levels linearizable, lease, session, bounded
	// and local.
	//
	// "refused" means that a request failed or timed out, "stale" that a read missed an
	// acknowledged write, and "lost" that an acknowledged write is missing at the end.
	want := []string{
		"refused", "stale lost", "stale",
		"refused", "refused", "refused", "refused stale", "refused stale",
	}
	for i, h := range histories {
		if got := h.problems(); got != want[i] {
			t.Errorf("%s: problems = %q; want %q", h.store, got, want[i])
		}
		// The network is partitioned just before request cutAt, so all earlier requests must
		// succeed.
		for r := range request(cutAt) {
			if got := h.outcome(r); got != good {
				t.Errorf("%s: request %d precedes the partition, but its outcome is %s; want good",
					h.store, r, outcomeNames[got])
			}
		}
		// The last request before the network heals comes from Ben, the client on the majority
		// side. Every store must be serving him by then.
		if !h.answers[healAt-1].ok {
			t.Errorf("%s: Ben's last request during the partition failed, although his side has a majority", h.store)
		}
		if !strings.Contains(string(form), "\n"+h.store+":") {
			t.Errorf("prediction.txt has no line for %s", h.store)
		}
	}
	if err := xml.Unmarshal([]byte(picture(histories)), new(struct{})); err != nil {
		t.Errorf("the picture is not valid XML: %v", err)
	}
}

// The gossip rows of the table in solution.md must match a real run. The Raft row is not compared,
// because it depends on when the solution picks its random timeouts.
func TestSolution_ShowsTheRealFiguresOfGossip(t *testing.T) {
	histories, err := runCourseStores()
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile("solution.md")
	if err != nil {
		t.Fatal(err)
	}
	// Skip the first history, which is Raft's, and the table's header line.
	_, rows, _ := strings.Cut(table(histories[1:], nil), "\n")
	if !strings.Contains(string(page), rows) {
		t.Errorf("solution.md does not show these rows:\n%s", rows)
	}
}

// Students predict each store's problems in lines of the form "store: problems". The last column of
// the results table must say whether each prediction was right.
func TestTable_JudgesThePrediction(t *testing.T) {
	prediction, err := parsePrediction("# a comment\na: refused\nb: lost, stale\nc: ?\n")
	if err != nil {
		t.Fatal(err)
	}
	got := table([]*history{{store: "a"}, {store: "b"}, {store: "c"}}, prediction) // Every request fails.
	// The only problem of each store is "refused". The prediction for a is therefore right and the
	// one for b is wrong, and "?" means that c has no prediction.
	for i, want := range []string{"right", "wrong: stale lost", "none"} {
		if row := strings.Split(got, "\n")[i+1]; !strings.HasSuffix(row, want) {
			t.Errorf("the row is %q; want the verdict %q", row, want)
		}
	}
	if _, err := parsePrediction("a: slow"); err == nil {
		t.Error("parsePrediction accepted an unknown word; want an error")
	}
}
