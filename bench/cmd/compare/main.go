// Command compare benchmarks VegaDB against Redis, Valkey and etcd on the local machine, or against
// another build of VegaDB.
//
//	make bench-peers                                   run all rows, with five rounds each
//	make bench-peers ROWS=resp-p16,types               run selected rows (ARGS=--list lists them)
//	make bench-sweep ARGS="--only ZADD"                run matching cases of the sweep (sweep.txt)
//	make bench-sweep ARGS=--promise                    check that VegaDB finishes what Redis does
//	make bench-peers ARGS=--update-docs                also write the results to the docs
//	make bench-peers ROWS=guide ARGS="--against FILE"  compare with another vega-server binary
//	make bench-regression                              compare the working tree with the last release
//	make bench-guide                                   measure and regenerate docs/performance.md
//
// # Terms
//
//   - A row is a named group of tests that share a server setup (rows.go).
//   - A side is the set of running servers for one product, such as VegaDB or Redis (sides.go). The
//     sides other than VegaDB are its peers.
//   - A round measures one test once on every side. Each round starts with a different side, so
//     that changes in the machine's speed affect all sides equally.
//   - The guide is the performance guide, docs/performance.md.
//
// # Measurement
//
// The two sides of a comparison are divided round by round, and the verdict follows from the median
// and the range of these ratios (result.go).
//
// Load is generated either by valkey-benchmark (commands.go) or by package workload through a
// client library (libraries.go). CPU time and memory usage are read from the Linux kernel, in the
// same way for every server.
//
// # Output
//
// With --update-docs, each row's results are saved in bench/guide.json as soon as the row is
// complete (guide.go). That file is the only input for the tables in bench/README.md, the guide and
// the README (docs.go), and for the charts (chart.go). It records each row's build and date.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// bench holds the options and state of one benchmark run.
type bench struct {
	// These fields are set by the command-line flags; see main.
	rounds          int
	roundTime       time.Duration
	budget          time.Duration
	quick           bool
	server, against string
	dir, libraries  string
	profiles        string
	updateDocs      bool
	only            regexp.Regexp

	peers []product // Redis and Valkey, or the build given by --against
	guide guide     // set only if updateDocs is true
}

// repository is the path to the repository root. The command must be run from the bench directory.
const repository = ".."

func main() {
	var b bench
	names := flag.String("rows", "all", `comma-separated list of rows to run, which may contain *, or "all" or "guide"`)
	list := flag.Bool("list", false, "list the rows and exit")
	saved := flag.Bool("saved", false, "print the saved results and exit")
	redraw := flag.Bool("redraw", false, "regenerate the pages from the saved results and exit")
	regression := flag.Bool("regression", false, "compare CPU time with the build given by --against, "+
		"on a few core workloads, and fail if it has risen")
	promise := flag.Bool("promise", false, "grow the sweep's requests until Redis needs --budget, and fail "+
		"unless VegaDB finishes them too")
	flag.DurationVar(&b.budget, "budget", time.Second, "with --promise, Redis's CPU time for one request")
	flag.IntVar(&b.rounds, "rounds", 5, "number of rounds per test; each server runs once per round")
	flag.DurationVar(&b.roundTime, "each", 3*time.Second, "how long each server runs in each round")
	flag.BoolVar(&b.quick, "quick", false, "use a tenth of the data and time (for trial runs only); with "+
		"--promise, run at full size only the requests that come near a limit")
	flag.StringVar(&b.server, "server", repository+"/vega-server",
		"vega-server binary to measure; vega-client and vega-router must be in the same directory")
	flag.StringVar(&b.against, "against", "", "compare with this vega-server instead of the peers; pass "+
		"the same binary to measure noise")
	flag.StringVar(&b.dir, "dir", repository+"/dist/bench",
		"directory for peer binaries and server data (not on tmpfs)")
	flag.StringVar(&b.libraries, "libraries", repository+"/dist/programs",
		"directory in which to install libraries such as asynq and BullMQ")
	flag.StringVar(&b.profiles, "server-profiles", "", "write CPU profiles to this directory and skip the peers")
	flag.BoolVar(&b.updateDocs, "update-docs", false, "save the results and regenerate the pages")
	flag.TextVar(&b.only, "only", regexp.MustCompile(""),
		"run only the tests whose description or row matches this regular expression")
	flag.Parse()
	if *list && !*promise {
		for _, r := range allRows() {
			for _, t := range r.tests {
				fmt.Printf("%-20s %s\n", r.name, t.desc)
			}
		}
		return
	}
	if *saved || *redraw {
		g, err := readGuide(repository)
		if err == nil && *redraw {
			err = g.draw(repository)
		}
		if err != nil {
			log.Fatal(err)
		}
		if *saved {
			fmt.Print(g.table(false))
		}
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	var err error
	switch {
	case *promise && *list:
		b.listPromise()
	case *promise:
		err = b.runPromise(ctx)
	case *regression:
		err = b.runRegression(ctx)
	default:
		err = b.run(ctx, *names)
	}
	if err != nil {
		log.Fatal(err)
	}
}

// run measures the rows selected by names and prints their results. A failed row does not stop the
// run. Its error is logged immediately, and the returned error names all rows that failed.
func (b *bench) run(ctx context.Context, names string) (failures error) {
	rows, err := chooseRows(names)
	if err != nil {
		return err
	}
	if err := b.checkSelection(rows); err != nil {
		return err
	}
	if err := b.prepare(ctx); err != nil {
		return err
	}
	if b.updateDocs {
		o, err := b.origin(ctx)
		if err == nil {
			b.guide, err = openGuide(repository, o, rows)
		}
		if err != nil {
			return err
		}
	}
	for i, r := range rows {
		log.Printf("measuring %s (row %d of %d), which takes about %v; about %v remain",
			r.name, i+1, len(rows), b.estimate(r), b.estimate(rows[i:]...))
		results, err := b.runRow(ctx, r)
		if r.ranked {
			// A ranked row measures CPU time, so the highest ratio is the worst and comes first.
			slices.SortFunc(results, func(a, b result) int { return cmp.Compare(b.ratio(), a.ratio()) })
		}
		fmt.Print(r.tableLines(results))
		if r.ranked {
			results = results[:min(10, len(results))]
		}
		if err == nil && b.updateDocs {
			b.guide.add(r, results, time.Now())
			err = b.guide.publish(repository)
		}
		if err != nil { // continue with the remaining rows
			log.Printf("%s failed: %v", r.name, err)
			failures = errors.Join(failures, fmt.Errorf("%s failed; see the error above", r.name))
		}
		if ctx.Err() != nil {
			break
		}
	}
	if missing := b.guide.missingRows(); b.updateDocs && missing != "" {
		log.Print("to measure the rest of the guide with this build, use the same --server and --rows ", missing)
	}
	return errors.Join(failures, ctx.Err())
}

// selectedTests returns the tests of a row that --only selects.
func (b *bench) selectedTests(r row) []test {
	if b.only.MatchString(r.name) {
		return r.tests
	}
	return slices.DeleteFunc(slices.Clone(r.tests), func(t test) bool { return !b.only.MatchString(t.desc) })
}

// checkSelection returns an error if --only selects nothing, because such a run would seem to pass.
func (b *bench) checkSelection(rows []row) error {
	if !slices.ContainsFunc(rows, func(r row) bool { return len(b.selectedTests(r)) > 0 }) {
		return fmt.Errorf("no test matches --only %q", &b.only)
	}
	return nil
}

// estimate returns roughly how long it takes to measure the rows.
func (b *bench) estimate(rows ...row) (sum time.Duration) {
	for _, r := range rows {
		rounds := b.roundsOf(r)
		if r.roundTime == 0 {
			rounds++ // for starting the servers, loading the data and warming up
		}
		sides := len(b.products(r))
		measurements := len(r.tests) * sides
		for _, t := range r.tests {
			if b.comparesLease(r, t) && r.scaling {
				measurements += sides
			} else if b.comparesLease(r, t) {
				measurements++
			}
		}
		sum += time.Duration(measurements*rounds) * cmp.Or(r.roundTime, b.roundTime)
	}
	return sum.Round(time.Second)
}

// chooseRows returns the rows that match a comma-separated list of names. A name can contain the
// wildcard *.
func chooseRows(names string) (chosen []row, err error) {
	for name := range strings.SplitSeq(names, ",") {
		pattern := cmp.Or(map[string]string{"all": "*", "guide": "guide-*"}[name], name)
		matches := slices.DeleteFunc(allRows(), func(r row) bool {
			matched, _ := filepath.Match(pattern, r.name) // a malformed pattern matches nothing
			return !matched
		})
		if len(matches) == 0 {
			return nil, fmt.Errorf("unknown row %q; use --list to see the available rows", name)
		}
		chosen = append(chosen, matches...)
	}
	return chosen, nil
}

// prepare validates the options and installs the peers.
func (b *bench) prepare(ctx context.Context) (err error) {
	if b.rounds < 1 || b.roundTime <= 0 {
		return errors.New("--rounds and --each must be positive")
	}
	fullRun := !b.quick && b.only.String() == "" && b.hasUsualPeers()
	if b.updateDocs && !fullRun {
		return errors.New("--update-docs requires a full run and cannot be combined with --quick, --only, " +
			"--against or --server-profiles")
	}
	if b.quick {
		b.roundTime /= 10
	}
	if err := b.prepareDir(); err != nil {
		return err
	}
	releases := []release{valkeyRelease} // always needed, for valkey-benchmark
	switch {
	case b.profiles != "":
		err = os.MkdirAll(b.profiles, 0o755)
	case b.against != "":
		b.peers = []product{b.vega("the other build", b.against)}
	default:
		releases = append(releases, redisRelease)
		b.peers = []product{b.redis(redisRelease), b.redis(valkeyRelease)}
	}
	for _, r := range releases {
		err = errors.Join(err, r.install(ctx, b.dir))
	}
	return err
}

// prepareDir makes the paths in the options absolute, and creates the directory for the servers.
func (b *bench) prepareDir() (err error) {
	for _, path := range []*string{&b.dir, &b.libraries, &b.server} {
		if *path, err = filepath.Abs(*path); err != nil {
			return err
		}
	}
	var disk unix.Statfs_t
	if err := errors.Join(os.MkdirAll(b.dir, 0o755), unix.Statfs(b.dir, &disk)); err != nil {
		return err
	}
	if disk.Type == unix.TMPFS_MAGIC {
		return fmt.Errorf("%s is on tmpfs, where fsync has no effect; choose a --dir on a real disk", b.dir)
	}
	return nil
}

// scaled returns n, or a tenth of n if --quick was given.
func (b *bench) scaled(n int) int {
	if b.quick {
		return max(n/10, 1)
	}
	return n
}

// fewRounds limits the rounds of a row that has its own roundTime.
const fewRounds = 3

func (b *bench) roundsOf(r row) int {
	if r.roundTime > 0 {
		return min(b.rounds, fewRounds)
	}
	return b.rounds
}

// hasUsualPeers reports whether Redis, Valkey and etcd take part. They do not run with --against or
// --server-profiles.
func (b *bench) hasUsualPeers() bool { return b.against == "" && b.profiles == "" }

// products returns the products that a row compares.
func (b *bench) products(r row) []product {
	products := []product{b.vega(vegaName, b.server)}
	switch {
	case !b.hasUsualPeers():
		return append(products, b.peers...) // empty unless --against was given
	case r.scaling:
		return b.clusterSizes()
	case r.withEtcd:
		products = append(products, b.etcd)
	case r.compressed:
		products = append(products, b.vega(compressedName, b.server, "--compression"))
	}
	if r.withoutRedis {
		return products
	}
	if r.onlyRedis {
		return append(products, b.peers[0])
	}
	return append(products, b.peers...)
}

// runRow starts a row's servers, runs its tests, and stops the servers again.
func (b *bench) runRow(ctx context.Context, r row) (results []result, err error) {
	ctx, cancel := context.WithCancel(ctx) // stops the proxies
	defer cancel()
	tests := b.selectedTests(r)
	if len(tests) == 0 {
		return nil, nil
	}
	var sides []*side
	for _, start := range b.products(r) {
		s := &side{start: func(s *side) error { return start(ctx, r.setup, s) }}
		sides = append(sides, s)
		if r.fresh {
			continue
		}
		defer func() { err = errors.Join(err, s.close()) }()
		if err := s.start(s); err != nil {
			return nil, fmt.Errorf("start %s: %w", s.name, err)
		}
	}
	// Readers compare the guide's tests with each other, so they share their rounds. In the other
	// rows, a test may replace the data of the test before it.
	groupSize := 1
	if r.inGuide() {
		groupSize = len(tests)
	}
	for group := range slices.Chunk(tests, groupSize) {
		measured, err := b.runTests(ctx, r, group, sides)
		if err != nil {
			return results, err
		}
		results = append(results, measured...)
	}
	if r.mean.desc != "" && len(tests) == len(r.tests) {
		results = append(results, geometricMeans(r.mean.desc, results)...)
	}
	return results, nil
}

// runTests measures some of a row's tests, and returns one result per test and metric. Each round
// runs every test on every side, so a change in the machine's speed widens all ranges instead of
// favoring one test or side.
func (b *bench) runTests(ctx context.Context, r row, tests []test, sides []*side) ([]result, error) {
	rounds := make([][]round, len(tests))    // indexed by test and side
	testSides := make([][]*side, len(tests)) // the sides, including those at the lease level
	for i, t := range tests {
		for _, s := range sides {
			measure, err := b.prepareTest(ctx, r, t, s)
			if err != nil {
				return nil, fmt.Errorf("%s: %s: %w", t.desc, s.name, err)
			}
			rounds[i] = append(rounds[i], measure)
			testSides[i] = append(testSides[i], s)
			if s.cluster != nil && b.comparesLease(r, t) {
				rounds[i] = append(rounds[i], s.withLease(ctx, measure))
				testSides[i] = append(testSides[i], &side{name: s.name + leaseSuffix})
			}
		}
	}
	results := make([][]result, len(tests)) // indexed by test and metric
	for first := range b.roundsOf(r) {
		if r.inGuide() {
			log.Printf("%s: round %d of %d", r.name, first+1, b.roundsOf(r))
		}
		for i, t := range tests {
			var measured [][]sample
			var err error
			if r.together {
				measured, err = measureTogether(rounds[i])
			} else {
				measured, err = measureInTurn(rounds[i], testSides[i], first)
			}
			if err != nil {
				return nil, fmt.Errorf("%s: %w", t.desc, err)
			}
			for j, samples := range measured {
				for k, sample := range samples {
					if sample.value == 0 {
						return nil, fmt.Errorf("%s completed no work in a round; increase --each", testSides[i][j].name)
					}
					// A load returns the same metrics in the same order every time, so the very
					// first measurement creates one result per metric.
					if k == len(results[i]) {
						results[i] = append(results[i], result{t.desc, sample.metric, make([]sideResult, len(measured))})
					}
					m := &results[i][k].Sides[j]
					m.Name = testSides[i][j].name
					m.Values = append(m.Values, sample.value)
				}
			}
		}
	}
	return slices.Concat(results...), nil
}

// measureInTurn runs one round on each side, starting with the side numbered first, and returns each
// side's samples.
func measureInTurn(rounds []round, sides []*side, first int) (samples [][]sample, err error) {
	samples = make([][]sample, len(sides))
	for offset := range sides {
		j := (first + offset) % len(sides)
		runtime.GC() // do not charge one client library for another's garbage
		if samples[j], err = rounds[j](); err != nil {
			return nil, fmt.Errorf("%s: %w", sides[j].name, err)
		}
	}
	return samples, nil
}

// prepareTest returns a function that measures one round of a test on a side.
func (b *bench) prepareTest(ctx context.Context, r row, t test, s *side) (round, error) {
	if r.fresh {
		return func() (_ []sample, err error) {
			defer func() { err = errors.Join(err, s.close()) }()
			*s = side{start: s.start}
			if err := s.start(s); err != nil {
				return nil, err
			}
			measure, err := t.load(ctx, b, s)
			if err != nil {
				return nil, err
			}
			return measure()
		}, nil
	}
	if err := s.findLeader(ctx); err != nil {
		return nil, err
	}
	measure, err := t.load(ctx, b, s)
	return func() ([]sample, error) {
		if err := s.findLeader(ctx); err != nil { // the leader may have changed since the last round
			return nil, err
		}
		return measure()
	}, err
}

// output runs a command and returns its combined standard output and standard error.
func output(ctx context.Context, command ...string) (string, error) {
	out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%v: %w\n%s", command, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
