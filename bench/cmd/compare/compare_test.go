package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests check the benchmark tool itself. The tool compares several products, called sides:
// VegaDB and its peers, such as Redis. A test's load is measured once per side in each of several
// rounds, and a row is a named group of tests. A target is a limit on VegaDB's result, either
// absolute or as a ratio to the best peer's.

// The best peer depends on the metric: it is "high" for throughput and "low" for CPU time. It must
// be listed first and be used for the verdict. In the last case, the metric has no target, so the
// last two cells are empty.
func TestTableLine_ChecksTargetAgainstBestPeer(t *testing.T) {
	for _, c := range []struct {
		metric  metric
		targets targets
		want    string
	}{
		// want is the end of the table line. Over three rounds, VegaDB measures 1, 3, 2 and the
		// peer "high" measures 2, 1, 8. The ratios are 0.5, 3 and 0.25, shown as the median and
		// range "0.50 (0.25–3.00)". That misses a target of 1, but meets a target of 0.5.
		{rate, targets{rate: {ratio: 1}}, "| 2.00 op/s | high: 0.50 (0.25–3.00); low: 2.00 (1.00–3.00) | ≥ 1 × | **missed** |"},
		{rate, targets{rate: {ratio: 0.5}}, "| ≥ 0.5 × | met |"},
		{cpu, targets{cpu: {ratio: 1}}, "| low: 2.00 (1.00–3.00); high: 0.50 (0.25–3.00) | ≤ 1 × | **missed** |"},
		{cpu, targets{cpu: {absolute: 2}}, "| ≤ 2 | met |"},
		{cpu, targets{rate: {ratio: 1}}, ") |  |  |"},
	} {
		r := result{test{targets: c.targets}, c.metric,
			[]sideResult{{"ours", series{1, 3, 2}}, {"low", series{1, 1, 1}}, {"high 8.8.0", series{2, 1, 8}}}}
		r.sortPeers()
		if got := r.tableLine("row"); !strings.HasSuffix(got, c.want+"\n") {
			t.Errorf("tableLine() = %swant suffix %s", got, c.want)
		}
	}
}

// The fake load reports its position in the overall sequence of calls as its rate, so the results
// reveal the order in which the sides ran.
func TestRunTest_RotatesSidesBetweenRounds(t *testing.T) {
	order := ""
	counting := test{load: func(_ context.Context, _ *bench, s *side) (round, error) {
		return func() ([]sample, error) {
			order += s.name
			return []sample{{rate, float64(len(order))}, {cpu, 1}}, nil
		}, nil
	}}
	var b bench
	sides := []*side{{name: "a"}, {name: "b"}}
	// Round 1 runs a and then b, and round 2 runs b and then a, so a makes calls 1 and 4.
	first, err := b.runTest(t.Context(), counting, sides, 2)
	if err != nil || order != "abba" || !slices.Equal(first[0].sides[0].values, series{1, 4}) {
		t.Fatalf("runTest ran the sides in order %q and returned %v, %v; want order abba and the values 1 "+
			"and 4 for the first side",
			order, first, err)
	}
	// In a second test, a makes calls 5 and 8. The geometric mean of the two tests is computed
	// separately for each round.
	second, _ := b.runTest(t.Context(), counting, sides, 2)
	mean := geometricMeans(test{}, append(first, second...))[0].sides[0].values
	if got := mean.String(); got != "3.95 (2.24–5.66)" { // √(1 × 5) and √(4 × 8)
		t.Errorf("geometric mean = %s, want 3.95 (2.24–5.66)", got)
	}
}

// The test publishes a failing result for every test to a copy of bench/README.md. If every row's
// lines are found and replaced, the page must then report all targets as missed.
func TestUpdateDocs_ReplacesEachRowAndCountsAllTargets(t *testing.T) {
	root := copyOfDocs(t)
	numTargets := 0
	for _, r := range allRows() {
		var results []result
		for _, test := range append(r.tests, r.mean) {
			numTargets += len(test.targets)
			for _, m := range []metric{rate, cpu, seconds, bytesPerEntry, misses} {
				// A bad result is a very low throughput, or a very high value of any other metric.
				bad := map[bool]float64{true: 0.01, false: 1000}[m == rate]
				sides := []sideResult{{"ours", series{bad}}, {"Valkey 9", series{0.5}}, {"Redis 8", series{1}}}
				results = append(results, result{test, m, sides})
			}
		}
		if err := updateDocs(root, r.name, "today", results); err != nil {
			t.Error(err)
		}
	}
	// Cap the number of targets, so that the list stays maintainable.
	if numTargets > 41 {
		t.Errorf("there are %d targets, which is too many to maintain; replace an existing target "+
			"instead of adding one", numTargets)
	}
	table, _ := os.ReadFile(root + "/bench/README.md")
	if want := fmt.Sprintf(" 0 were met and %d missed", numTargets); !strings.Contains(string(table), want) {
		t.Errorf("bench/README.md does not contain %q", want)
	}
}

// The test sends each command in sweep.txt to an in-process node, to catch commands that the server
// would reject.
func TestSweep_EveryCaseRunsWithoutAnError(t *testing.T) {
	s := &side{addrs: [2]string{vegadbtest.Start(t).Addr()}}
	defer s.close()
	if _, err := s.flushAll(t.Context()); err != nil { // connect before the deadline below applies
		t.Fatal(err)
	}
	// Run only the small data sizes. "at 10x16" means 10 elements of 16 bytes.
	smallest := regexp.MustCompile(` at (1|5|10|1000)x16$`)
	ran := 0
	for _, test := range sweepRow().tests {
		if !smallest.MatchString(test.desc) {
			continue
		}
		// The side has no server process whose CPU time could end the round, so use an expired
		// context to end it after the first request.
		ctx, cancel := context.WithTimeout(t.Context(), 0)
		_, err := test.load(ctx, &bench{roundTime: time.Second}, s)
		cancel()
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: load returned %v, want context.DeadlineExceeded after the first request", test.desc, err)
		}
		ran++
	}
	if ran < 100 {
		t.Errorf("only %d cases ran, want at least 100", ran)
	}
}

// The queue benchmark must notice a lost job. On a queueTarget, the first callers to connect are
// producers, which add one job per call, and later callers are workers, which finish one job per
// call. cfg.Count is the total number of calls.
func TestQueue_DetectsALostJob(t *testing.T) {
	q := &queueTarget{addr: vegadbtest.Start(t).Addr(), prefix: "q:"}
	defer q.Close()
	// Add 20 jobs and finish 15, which leaves 5 waiting. checkJobs must account for all of them.
	cfg := records(1, 0)
	cfg.Callers = producers
	cfg.Count = 20
	_, err := runWorkload(t.Context(), q, cfg)
	if err == nil { // the next callers to connect become workers
		cfg.Count = 15
		_, err = runWorkload(t.Context(), q, cfg)
	}
	if err != nil || len(q.finished) != 15 || q.checkJobs(t.Context()) != nil {
		t.Fatalf("the queue finished jobs %v with error %v, want 15 finished jobs and none lost", q.finished, err)
	}
	// Lose a job by removing it from the waiting list directly.
	c := q.clients[0]
	c.Do(t.Context(), c.B().Lpop().Key("q:wait").Build())
	if q.checkJobs(t.Context()) == nil {
		t.Error("checkJobs() = nil after a waiting job was removed, want an error")
	}
}
