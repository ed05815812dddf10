package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/tools/redis"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

// These tests check the benchmark tool itself. The tool compares several products, called sides:
// VegaDB and its peers, such as Redis. A test's load is measured once per side in each of several
// rounds, and a row is a named group of tests.

func TestComparison_IsEqualOnlyIfTheRoundsDisagreeAndTheMedianIsClose(t *testing.T) {
	hundred := slices.Repeat(series{100}, 5)
	for _, c := range []struct {
		metric       metric
		ours, theirs series
		want         string
	}{
		// The ranges 11,000–20,000 and 18,000–28,000 overlap only because the machine's speed changed
		// between the rounds. Redis won every round.
		{rate, series{11e3, 15e3, 20e3}, series{18e3, 25e3, 28e3}, "1.6× worse than Redis, 0.61 (0.60–0.71)"},
		{rate, series{40, 50, 60}, series{1, 2, 3}, "25× better than Redis, 25 (20–40)"},
		{medianLatency, series{1, 2, 3}, series{4, 5, 6}, "2.5× better than Redis, 0.40 (0.25–0.50)"},
		// A small difference counts if every round shows it.
		{medianLatency, series{103, 101, 104, 103, 102}, hundred, "1.03× worse than Redis, 1.03 (1.01–1.04)"},
		{steadyMemory, series{1002}, series{1000}, "1.002× worse than Redis, 1.00 (1.00–1.00)"},
		// The rounds disagree, so the median decides.
		{rate, series{60, 95, 109, 120, 150}, hundred, "equal to Redis, 1.09 (0.60–1.50)"},
		{rate, series{60, 90, 92, 95, 101}, hundred, "equal to Redis, 0.92 (0.60–1.01)"},
		{rate, hundred, hundred, "equal to Redis, 1.00 (1.00–1.00)"},
		{rate, series{60, 95, 111, 120, 150}, hundred, "1.11× better than Redis (3 of 5 rounds), 1.11 (0.60–1.50)"},
		{rate, series{40, 45, 50, 55, 101}, hundred, "2.0× worse than Redis (4 of 5 rounds), 0.50 (0.40–1.01)"},
		{cpu, series{40, 45, 50, 55, 100}, hundred, "2.0× better than Redis (4 of 5 rounds), 0.50 (0.40–1.00)"},
	} {
		compared := comparison{"Redis", c.metric, c.ours.over(c.theirs)}
		if got := compared.String() + ", " + compared.spread(); got != c.want {
			t.Errorf("%v against %v %s is %q, want %q", []float64(c.ours), []float64(c.theirs), c.metric, got, c.want)
		}
	}
}

func TestAgainst_ChoosesTheLeastFavorablePeer(t *testing.T) {
	ours := series{100, 100, 100}
	for _, c := range []struct {
		steady, noisy series
		want          string
	}{
		{series{97, 97, 97}, series{50, 95, 101}, "equal to noisy"},
		{series{80, 80, 80}, series{40, 50, 101}, "2.0× better than noisy (2 of 3 rounds)"},
		{series{103, 103, 103}, series{50, 108, 150}, "1.03× worse than steady"},
		{series{103, 103, 103}, series{50, 200, 300}, "2.0× worse than noisy (2 of 3 rounds)"},
	} {
		r := result{"GET", rate, []sideResult{{vegaName, ours}, {"steady", c.steady}, {"noisy", c.noisy}}}
		if got := r.against(ours).String(); got != c.want {
			t.Errorf("the verdict against %v and %v is %q, want %q", c.steady, c.noisy, got, c.want)
		}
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
// with compression is never a peer.
func TestRatio_IsRelativeToTheBestPeer(t *testing.T) {
	sides := []sideResult{{vegaName, series{2}}, {compressedName, series{9}}, {"low", series{1}}, {"high", series{4}}}
	for m, want := range map[metric]float64{rate: 0.5, cpu: 2} {
		if got := (result{"GET", m, sides}).ratio(); got != want {
			t.Errorf("the ratio of %s is %v, want %v", m, got, want)
		}
	}
	const want = "2.0× worse than high, 0.50 (0.50–0.50) |"
	got, _, _ := strings.Cut(row{}.tableLines([]result{{"GET", rate, sides}}), "\n")
	if !strings.HasSuffix(got, want) {
		t.Errorf("tableLines() begins with %s, want suffix %s", got, want)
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
	// Side a makes calls 1 and 6 for the first test, and calls 3 and 8 for the second.
	if err != nil || order != "abab"+"baba" || !slices.Equal(results[0].side("a"), series{1, 6}) {
		t.Fatalf("runTests ran the sides in order %q and returned %v, %v; want order ababbaba and the "+
			"values 1 and 6 for the first test and side", order, results, err)
	}
	// The geometric mean of the two tests is computed separately for each round.
	if got := geometricMeans("", results)[0].side("a").String(); got != "1.7–6.9" { // √(1 × 3) and √(6 × 8)
		t.Errorf("geometric mean = %s, want 1.7–6.9", got)
	}
}

// Saved results are matched with their tests by description, and a workload that appeared twice
// would be published with two different figures.
func TestRows_HaveUniqueTests(t *testing.T) {
	seen := map[string]bool{}
	for _, r := range allRows() {
		scope := r.name
		if r.inGuide() {
			scope = "the guide"
		}
		for _, test := range append(r.tests, r.mean) {
			if test.desc != "" && seen[scope+test.desc] {
				t.Errorf("%q appears twice in %s", test.desc, scope)
			}
			seen[scope+test.desc] = true
		}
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

// A result must not be published unless the event took place while the bystanders were measured.
func TestExpireKeys_FailsIfTheKeysExpiredBeforeTheMeasurement(t *testing.T) {
	s := &side{addrs: [3]string{vegadbtest.Start(t).Addr()}}
	e := expireKeys(&bench{}, s)
	e.prepare = nil // the deadline stays in the past
	samples, err := s.observe(t.Context(), e, 1)
	if err == nil || !strings.Contains(err.Error(), "before the measurement") {
		t.Errorf("observe() = %v, %v, want an error about the keys' deadline", samples, err)
	}
}

// Each BLPOP stalls its connection for three turns. A closed loop would send fewer requests, and
// would report about the same latency for each of them.
func TestOpenLoop_ChargesAStallToEveryRequestThatWasDue(t *testing.T) {
	const turn = bystanderConnections * bystanderInterval
	server := &redis.Server{Address: vegadbtest.Start(t).Addr(), Timeout: time.Minute}
	l, err := startOpenLoop(t.Context(), server, func(*rand.Rand) []string {
		return []string{"BLPOP", "empty", fmt.Sprint(3 * turn.Seconds())}
	})
	if err != nil {
		t.Fatal(err)
	}
	all, err := l.finish(time.Now().Add(2 * turn))
	if err != nil || len(all) < 2*bystanderConnections {
		t.Fatalf("finish() returned %d latencies and %v, want two for each connection", len(all), err)
	}
	// A connection's second request waits for two turns, and then takes three turns itself.
	if want := 4.5 * turn.Seconds() * 1000; slices.Max(all) < want {
		t.Errorf("the highest latency is %.0f ms, want at least %.0f", slices.Max(all), want)
	}
}

func TestChange_NeedsAgreementAndMoreThanTheTolerance(t *testing.T) {
	before := slices.Repeat(series{100}, 8)
	for _, c := range []struct {
		after series
		want  string
	}{
		{series{105, 104, 106, 105, 103, 107, 90, 105}, worse}, // one round was disturbed
		{series{101, 102, 101, 102, 100, 101, 130, 99}, noRegression},
		{series{80, 81, 79, 80, 82, 80, 101, 80}, better},
		{series{90, 120, 95, 110, 104, 104, 85, 115}, inconclusive},
		{series{90, 110, 95, 108, 100, 100, 85, 115}, inconclusive}, // could hide a regression
	} {
		if got := changeOf(c.after, before).verdict(); got != c.want {
			t.Errorf("the verdict for %v against 100 is %q, want %q", []float64(c.after), got, c.want)
		}
	}
}

// BullMQ passes its options in MessagePack, so a recording must preserve every byte.
func TestMonitoredCommand_RestoresBinaryArguments(t *testing.T) {
	const line = `1.5 [0 127.0.0.1:5] "evalsha" "" "a \"b\" \\" "\x93\xa1\x00\a\n"`
	want := []string{"evalsha", "", `a "b" \`, "\x93\xa1\x00\a\n"}
	if got, err := monitoredCommand(line); err != nil || !slices.Equal(got, want) {
		t.Errorf("monitoredCommand(%s) = %q, %v, want %q", line, got, err, want)
	}
}

func TestOnly_SelectsByDescriptionOrRowAndMustMatch(t *testing.T) {
	rows := regressionRows()
	for pattern, want := range map[string]int{"": 15, "lease": 3, "follower": 2, "no such test": 0} {
		b := &bench{only: *regexp.MustCompile(pattern)}
		got := 0
		for _, r := range rows {
			got += len(b.selectedTests(r))
		}
		if err := b.checkSelection(rows); got != want || (err != nil) != (want == 0) {
			t.Errorf("--only %q selects %d tests with error %v, want %d, and an error only for none",
				pattern, got, err, want)
		}
	}
}
