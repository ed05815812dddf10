package main

import (
	"context"
	"errors"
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

func TestVerdict_IsEqualUnlessOneSideWinsEveryRound(t *testing.T) {
	for _, c := range []struct {
		metric       metric
		ours, theirs series
		want         string
	}{
		// The ranges overlap only because the machine's speed changed between the rounds.
		{rate, series{11, 15, 20}, series{18, 25, 28}, "1.6× worse"},
		{rate, series{1, 2, 3}, series{3, 4, 3}, "equal"},
		{rate, series{4, 5, 6}, series{1, 2, 9}, "equal"},
		{rate, series{1, 2, 3}, series{4, 5, 6}, "2.5× worse"},
		{rate, series{40, 50, 60}, series{1, 2, 3}, "25× better"},
		{medianLatency, series{1, 2, 3}, series{4, 5, 6}, "2.5× better"},
		{medianLatency, series{103}, series{100}, "1.03× worse"},
	} {
		if got, _ := c.metric.verdict(c.ours, c.theirs); got != c.want {
			t.Errorf("verdict(%v, %v) in %s = %q, want %q", c.ours, c.theirs, c.metric, got, c.want)
		}
	}
}

func TestAgainst_IsNotBetterWhileAnyPeerIsEqual(t *testing.T) {
	ours := series{5, 6}
	r := result{"GET", rate, []sideResult{{vegaName, ours}, {"steady", series{4, 4}}, {"noisy", series{1, 6}}}}
	if got, _, _ := r.against(ours); got != "equal to noisy" {
		t.Errorf("against(%v) = %q, want \"equal to noisy\"", ours, got)
	}
}

func TestAgainst_IsNotEqualWhileAnyPeerIsBetter(t *testing.T) {
	ours := series{2, 2, 2}
	r := result{"GET", rate, []sideResult{{vegaName, ours}, {"steady", series{4, 4, 4}}, {"noisy", series{1, 5, 9}}}}
	if got, _, _ := r.against(ours); got != "2.0× worse than steady" {
		t.Errorf("against(%v) = %q, want \"2.0× worse than steady\"", ours, got)
	}
}

func TestSeries_ShowsOnlyTheDigitsThatTheNoiseSupports(t *testing.T) {
	for want, s := range map[string]series{
		"700,000–760,000": {757_955, 695_327, 712_000},
		"108,000–111,000": {108_194, 111_401},
		"0.031–0.420":     {0.0312, 0.42},
		"2.12–2.14":       {2.123, 2.138},
		"751":             {750.8, 751.2},
	} {
		if got := s.String(); got != want {
			t.Errorf("the range of %v is formatted as %q, want %q", []float64(s), got, want)
		}
	}
}

// The best peer depends on the metric: it is "high" for throughput and "low" for CPU time. VegaDB
// with compression is never a peer, and etcd is always the one that counts.
func TestTableLines_CheckTargetsAgainstTheRival(t *testing.T) {
	sides := []sideResult{{vegaName, series{2}}, {compressedName, series{9}}, {"low", series{1}}, {"high", series{4}}}
	withEtcd := append(slices.Clone(sides), sideResult{etcdName, series{0.2}})
	for _, c := range []struct {
		metric  metric
		sides   []sideResult
		targets targets
		want    string // the end of the line
	}{
		{rate, sides, targets{rate: {ratio: 1}}, "high: 4.00 (2.0× worse) | ≥ 1 × high: **missed** |"},
		{rate, sides, targets{rate: {ratio: 0.5}}, "| ≥ 0.5 × high: met |"},
		{rate, withEtcd, targets{rate: {ratio: 8}}, "| ≥ 8 × etcd: met |"},
		{cpu, sides, targets{cpu: {ratio: 1}}, "| ≤ 1 × low: **missed** |"},
		{cpu, sides, targets{cpu: {absolute: 2}}, "| ≤ 2: met |"},
		{cpu, sides, targets{rate: {ratio: 1}}, ") |  |"},
	} {
		r := row{tests: []test{{desc: "GET", targets: c.targets}}}
		if got := r.tableLines([]result{{"GET", c.metric, c.sides}}, true); !strings.HasSuffix(got, c.want+"\n") {
			t.Errorf("tableLines() = %swant suffix %s", got, c.want)
		}
	}
}

// The fake load reports its position in the overall sequence of calls as its rate, so the results
// reveal the order in which the tests and sides ran.
func TestRunTests_InterleavesTestsAndRotatesSides(t *testing.T) {
	order := ""
	counting := test{load: func(_ context.Context, _ *bench, s *side) (round, error) {
		return func() ([]sample, error) {
			order += s.name
			return []sample{{rate, float64(len(order))}}, nil
		}, nil
	}}
	b := bench{rounds: 2}
	sides := []*side{{name: "a"}, {name: "b"}}
	results, err := b.runTests(t.Context(), row{name: "guide-test"}, []test{counting, counting}, sides)
	// The first four calls are the warm-up. Side a then makes calls 5 and 10 for the first test,
	// and calls 7 and 12 for the second.
	if err != nil || order != "abab"+"abab"+"baba" || !slices.Equal(results[0].side("a"), series{5, 10}) {
		t.Fatalf("runTests ran the sides in order %q and returned %v, %v; want order ababababbaba and the "+
			"values 5 and 10 for the first test and side", order, results, err)
	}
	// The geometric mean of the two tests is computed separately for each round.
	if got := geometricMeans("", results)[0].side("a").String(); got != "5.9–11.0" { // √(5 × 7) and √(10 × 12)
		t.Errorf("geometric mean = %s, want 5.9–11.0", got)
	}
}

// Saved results are matched with their tests by description, and a workload that appeared twice
// would be published with two different figures.
func TestRows_HaveUniqueTestsAndFewTargets(t *testing.T) {
	seen := map[string]bool{}
	numTargets := 0
	for _, r := range allRows() {
		scope := r.name
		if r.inGuide() {
			scope = "the guide"
		}
		for _, test := range append(r.tests, r.mean) {
			numTargets += len(test.targets)
			if test.desc != "" && seen[scope+test.desc] {
				t.Errorf("%q appears twice in %s", test.desc, scope)
			}
			seen[scope+test.desc] = true
		}
	}
	if numTargets > 41 {
		t.Errorf("there are %d targets, which is too many to maintain; replace an existing target "+
			"instead of adding one", numTargets)
	}
}

// The test sends each command in sweep.txt to an in-process node, to catch commands that the server
// would reject.
func TestSweep_EveryCaseRunsWithoutAnError(t *testing.T) {
	s := &side{addrs: [3]string{vegadbtest.Start(t).Addr()}}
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

func TestChange_NeedsAgreementAndMoreThanTheTolerance(t *testing.T) {
	before := slices.Repeat(series{100}, 8)
	for _, c := range []struct {
		after series
		want  string
	}{
		{series{105, 104, 106, 105, 103, 107, 90, 105}, worse}, // one round was disturbed
		{series{101, 102, 101, 102, 100, 101, 130, 99}, equal},
		{series{80, 81, 79, 80, 82, 80, 101, 80}, better},
		{series{90, 120, 95, 110, 104, 104, 85, 115}, inconclusive},
		{series{90, 110, 95, 108, 100, 100, 85, 115}, inconclusive}, // could hide a regression
	} {
		if got := changeOf(c.after, before).verdict(); got != c.want {
			t.Errorf("the verdict for %v against 100 is %q, want %q", []float64(c.after), got, c.want)
		}
	}
}
