// Command compare benchmarks VegaDB against Redis, Valkey and etcd on the local machine, or against
// another build of VegaDB.
//
//	make bench-peers                                   run all rows, with five rounds each
//	make bench-peers ROWS=resp-p16,memory              run selected rows (ARGS=--list lists them)
//	make bench-sweep ARGS="--only ZADD"                run matching cases of the sweep (sweep.txt)
//	make bench-peers ARGS=--update-docs                also write the results to the docs
//	make bench-peers ROWS=guide ARGS="--against FILE"  compare with another vega-server binary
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
// Load is generated either by valkey-benchmark (commands.go) or by package workload through a
// client library (libraries.go). CPU time and memory usage are read from the Linux kernel, in the
// same way for every server.
//
// # Output
//
// With --update-docs, each row's results are written to bench/README.md (docs.go). The results of
// the guide's rows (guide_rows.go) are also saved in bench/guide.json (guide.go), which is the only
// input for the charts (chart.go) and for the table in the README.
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

	"github.com/prakashpandey/vegadb/internal/testkit/clustertest"
)

// bench holds the options and state of one benchmark run.
type bench struct {
	// These fields are set by the command-line flags; see main.
	rounds          int
	roundTime       time.Duration
	quick           bool
	server, against string
	dir, libraries  string
	profiles        string
	cgroup          string
	updateDocs      bool
	only            regexp.Regexp

	peers []product // Redis and Valkey, or the build given by --against
	guide guide     // set only if updateDocs is true
}

// repository is the path to the repository root. The command must be run from the bench directory.
const repository = ".."

func main() {
	var b bench
	names := flag.String("rows", "all", `comma-separated list of rows to run, or "all" or "guide"`)
	list := flag.Bool("list", false, "list the rows and exit")
	redraw := flag.Bool("redraw", false, "regenerate the performance guide from the saved results and exit")
	flag.StringVar(&b.cgroup, "cgroup", "", "create cgroups under this `directory` (default: the current cgroup)")
	flag.IntVar(&b.rounds, "rounds", 5, "number of rounds per test; each server runs once per round")
	flag.DurationVar(&b.roundTime, "each", 3*time.Second, "how long each server runs in each round")
	flag.BoolVar(&b.quick, "quick", false, "use a tenth of the data and time (for trial runs only)")
	flag.StringVar(&b.server, "server", repository+"/vega-server", "vega-server binary to measure")
	flag.StringVar(&b.against, "against", "", "compare with this vega-server instead of the peers; pass "+
		"the same binary to measure noise")
	flag.StringVar(&b.dir, "dir", "results", "directory for peer binaries and server data (not on tmpfs)")
	flag.StringVar(&b.libraries, "libraries", repository+"/dist/programs",
		"directory in which to install asynq and BullMQ")
	flag.StringVar(&b.profiles, "server-profiles", "", "write CPU profiles to this directory and skip the peers")
	flag.BoolVar(&b.updateDocs, "update-docs", false, "write the results to bench/README.md and the "+
		"performance guide")
	flag.TextVar(&b.only, "only", regexp.MustCompile(""),
		"run only the tests whose description matches this regular expression")
	flag.Parse()
	if *list {
		for _, r := range allRows() {
			for _, t := range r.tests {
				fmt.Printf("%-20s %s\n", r.name, t.desc)
			}
		}
		return
	}
	if *redraw {
		if err := drawGuide(repository); err != nil {
			log.Fatal(err)
		}
		return
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := b.run(ctx, *names); err != nil {
		log.Fatal(err)
	}
}

// run measures the rows selected by names and prints their results. A failed row does not stop the
// run, and all errors are returned together.
func (b *bench) run(ctx context.Context, names string) (failures error) {
	rows, err := chooseRows(names)
	if err != nil {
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
	for _, r := range rows {
		log.Print("measuring ", r.name)
		results, err := b.runRow(ctx, r)
		if r.ranked {
			// A ranked row measures CPU time, so the highest ratio is the worst and comes first.
			slices.SortFunc(results, func(a, b result) int { return cmp.Compare(b.ratio(), a.ratio()) })
		}
		for _, result := range results {
			fmt.Print(result.tableLine(r.name))
		}
		if r.ranked {
			results = results[:min(10, len(results))]
		}
		if err == nil && b.updateDocs {
			err = b.publish(r, results)
		}
		if ctx.Err() != nil {
			return errors.Join(failures, ctx.Err())
		}
		if err != nil { // continue with the remaining rows
			failures = errors.Join(failures, fmt.Errorf("%s: %w", r.name, err))
		}
	}
	if failures == nil && b.updateDocs && slices.ContainsFunc(rows, row.inGuide) {
		return drawGuide(repository)
	}
	return failures
}

func chooseRows(names string) (chosen []row, err error) {
	all := allRows()
	switch names {
	case "all":
		return all, nil
	case "guide":
		return guideRows(), nil
	}
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(all, func(r row) bool { return r.name == name })
		if i < 0 {
			return nil, fmt.Errorf("unknown row %q; use --list to see the available rows", name)
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}

// prepare validates the options and installs the peers.
func (b *bench) prepare(ctx context.Context) (err error) {
	if b.rounds < 1 || b.roundTime <= 0 {
		return errors.New("--rounds and --each must be positive")
	}
	fullRun := !b.quick && b.only.String() == "" && b.hasTargets()
	if b.updateDocs && !fullRun {
		return errors.New("--update-docs requires a full run and cannot be combined with --quick, --only, " +
			"--against or --server-profiles")
	}
	if b.quick {
		b.roundTime /= 10
	}
	for _, path := range []*string{&b.dir, &b.libraries} {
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

// scaled returns n, or a tenth of n if --quick was given.
func (b *bench) scaled(n int) int {
	if b.quick {
		return max(n/10, 1)
	}
	return n
}

func (b *bench) roundsOf(r row) int {
	if r.once {
		return 1
	}
	return b.rounds
}

// hasTargets reports whether the performance targets apply to this run. They are defined relative
// to the usual peers, which do not run with --against or --server-profiles.
func (b *bench) hasTargets() bool { return b.against == "" && b.profiles == "" }

// products returns the products that a row compares, starting with VegaDB.
func (b *bench) products(r row) []product {
	products := []product{b.vega("VegaDB", b.server)}
	switch {
	case !b.hasTargets():
		return append(products, b.peers...) // empty unless --against was given
	case r.onlyRedis:
		return append(products, b.peers[0])
	case r.withEtcd:
		products = append(products, b.etcd)
	case r.baseline != "":
		products = append(products, b.baseline(r.baseline))
	}
	if r.withoutRedis {
		return products
	}
	return append(products, b.peers...)
}

// runRow starts a row's servers, runs its tests, and stops the servers again.
func (b *bench) runRow(ctx context.Context, r row) (results []result, err error) {
	if r.setup.inContainers {
		r.setup.cgroups, err = clustertest.NewCgroups(b.cgroup, containerBytes)
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, r.setup.cgroups.Close()) }()
	}
	var sides []*side
	for _, start := range b.products(r) {
		s := new(side)
		defer func() { err = errors.Join(err, s.close()) }()
		if err := start(ctx, r.setup, s); err != nil {
			return nil, fmt.Errorf("start %s: %w", s.name, err)
		}
		if err := s.checkSyncDelay(ctx, r.setup.syncDelay); err != nil {
			return nil, err
		}
		sides = append(sides, s)
	}
	for _, t := range r.tests {
		if !b.only.MatchString(t.desc) {
			r.mean = test{} // the mean is meaningful only if all tests run
			continue
		}
		measured, err := b.runTest(ctx, t, sides, b.roundsOf(r))
		if err != nil {
			return results, fmt.Errorf("%s: %w", t.desc, err)
		}
		results = append(results, measured...)
	}
	if r.mean.desc != "" {
		results = append(results, geometricMeans(r.mean, results)...)
	}
	for i := range results {
		if !b.hasTargets() {
			results[i].targets = nil
		}
		if !r.withEtcd {
			results[i].sortPeers()
		}
	}
	return results, nil
}

// runTest runs count rounds of a test, measuring each side once per round. It returns one result
// per metric.
func (b *bench) runTest(ctx context.Context, t test, sides []*side, count int) (results []result, err error) {
	rounds := make([]round, len(sides))
	for i, s := range sides {
		if err := s.findLeader(ctx); err != nil {
			return nil, err
		}
		rounds[i], err = t.load(ctx, b, s)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.name, err)
		}
	}
	for first := range count {
		for offset := range sides {
			i := (first + offset) % len(sides)
			runtime.GC() // do not charge one client library for another's garbage
			samples, err := rounds[i]()
			if err != nil {
				return nil, fmt.Errorf("%s: %w", sides[i].name, err)
			}
			for j, sample := range samples {
				if sample.value == 0 {
					return nil, fmt.Errorf("%s completed no work in a round; increase --each", sides[i].name)
				}
				// A load returns the same metrics in the same order every time, so the very first
				// measurement creates one result per metric.
				if j == len(results) {
					results = append(results, result{t, sample.metric, make([]sideResult, len(sides))})
				}
				m := &results[j].sides[i]
				m.name = sides[i].name
				m.values = append(m.values, sample.value)
			}
		}
	}
	return results, nil
}

// output runs a command and returns its combined standard output and standard error.
func output(ctx context.Context, command ...string) (string, error) {
	out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%v: %w\n%s", command, err, out)
	}
	return strings.TrimSpace(string(out)), nil
}
