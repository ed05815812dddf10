//go:build goredis

package goredis

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb"
	"github.com/prakashpandey/vegadb/internal/testkit/inprocess"
	"github.com/prakashpandey/vegadb/vegadbtest"
)

var (
	at     = flag.String("at", "", `run only against "node" or "cluster" (default both)`)
	only   = flag.String("only", "", "run only the tests whose names match this regular expression")
	server = flag.String("server", "", "address of a running server to test; by default the test starts its own")
)

const (
	module = "github.com/redis/go-redis/v9"

	// testFiles matches the library's tests of commands, ACL, Pub/Sub, transactions, JSON and search.
	// Its other files test the library itself, or need Redis replication or other modules.
	testFiles = `/(commands|(acl|bitmap|himport|hotkeys)_commands|iterator|json|pipeline|pubsub|search(_builders)?|tx)_test\.go$`

	// newestRedis is the Redis version that is reported to the suite, so that it skips commands
	// that are newer than the ones VegaDB supports.
	newestRedis = "8.10"
)

// targets lists the deployments that the suite runs against. Each start function returns the
// address to connect to.
var targets = []struct {
	name  string
	start func(t *testing.T) string
}{
	{"node", func(t *testing.T) string {
		return vegadbtest.Start(t, withLargeValues, func(c *vegadb.Config) {
			c.InMemory = false
			c.DataDir = t.TempDir()
			c.Fsync = "never"
		}).Addr()
	}},
	{"cluster", func(t *testing.T) string {
		return inprocess.OneServer(t, 3, withLargeValues)
	}},
}

// withLargeValues restores the default limit on the size of a value, which vegadbtest lowers.
func withLargeValues(c *vegadb.Config) { c.MaxValueBytes = vegadb.DefaultConfig().MaxValueBytes }

// The test compiles go-redis's own tests, runs them against each target, and compares the failures
// with the list in testdata/exceptions.txt.
func TestSuite_PassesExceptForTheListedTests(t *testing.T) {
	program, dir := buildSuite(t)
	found := false
	for _, target := range targets {
		if *at != "" && *at != target.name {
			continue
		}
		found = true
		t.Run(target.name, func(t *testing.T) {
			address := *server
			if address == "" {
				address = target.start(t)
			}
			checkResults(t, runSuite(t, program, dir, address), readExceptions(t, target.name))
		})
	}
	if !found {
		t.Errorf("-at is %q, want node or cluster", *at)
	}
}

// checkResults reports tests that fail unexpectedly, tests that pass unexpectedly, and exceptions
// that match no test.
func checkResults(t *testing.T, results []result, exceptions []exception) {
	passed := 0
	used := make([]bool, len(exceptions))
	for _, r := range results {
		i := slices.IndexFunc(exceptions, func(e exception) bool { return e.name.MatchString(r.name) })
		switch {
		case r.failure != "" && i < 0:
			t.Errorf("%s failed and is not listed in exceptions.txt:\n%s", r.name, r.failure)
		case r.failure == "" && i >= 0:
			t.Errorf("%s passed, but line %d of exceptions.txt lists it as failing", r.name, exceptions[i].line)
		}
		if r.failure == "" {
			passed++
		}
		if i >= 0 {
			used[i] = true
		}
	}
	for i, e := range exceptions {
		// With -only, most tests do not run, so unused exceptions are expected.
		if !used[i] && *only == "" {
			t.Errorf("line %d of exceptions.txt matches no test", e.line)
		}
	}
	if len(results) == 0 {
		t.Error("no tests were run")
	}
	t.Logf("%d of %d tests passed", passed, len(results))
}

// buildSuite compiles the library's tests, using the dependency versions in its own go.mod. It
// returns the test binary and the directory to run it in.
func buildSuite(t *testing.T) (program, dir string) {
	// Use the version that the other tests require.
	output, err := exec.Command("go", "-C", "../embedded", "mod", "download", "-json", module).Output()
	var download struct{ Dir string }
	if err := cmp.Or(err, json.Unmarshal(output, &download)); err != nil {
		t.Fatalf("download %s: %v\n%s", module, err, output)
	}
	program = filepath.Join(t.TempDir(), "go-redis.test")
	if output, err := exec.Command("go", "-C", download.Dir, "test", "-c", "-o", program).CombinedOutput(); err != nil {
		t.Fatalf("compile the tests of %s: %v\n%s", module, err, output)
	}
	return program, download.Dir
}

// result is the outcome of one of the library's tests.
type result struct {
	name    string // includes the enclosing groups, as in "Commands keys should Del"
	failure string // empty if the test passed
}

// runSuite runs the tests against a server. It uses the suite's mode for hosted servers, which
// accepts any address and does not look for the replicas, sentinels and clusters that the other
// test files need.
func runSuite(t *testing.T, program, dir, address string) []result {
	temp := t.TempDir()
	endpoints := filepath.Join(temp, "endpoints.json")
	report := filepath.Join(temp, "report.json")
	text := fmt.Sprintf(`{"vegadb": {"endpoints": [%q]}}`, "redis://"+address)
	if err := os.WriteFile(endpoints, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), program, "-test.run", "^TestGinkgoSuite$", "-ginkgo.seed", "1",
		"-ginkgo.focus-file", testFiles, "-ginkgo.focus", *only, "-ginkgo.timeout", "20m",
		"-ginkgo.json-report", report)
	cmd.Dir = dir
	// RE_CLUSTER selects the mode for hosted servers. It does not mean Redis Cluster.
	cmd.Env = append(os.Environ(),
		"RE_CLUSTER=true", "REDIS_ENDPOINTS_CONFIG_PATH="+endpoints, "REDIS_VERSION="+newestRedis)
	// The command fails if any test fails. The details are in the report.
	output, runErr := cmd.CombinedOutput()
	data, err := os.ReadFile(report)
	if err != nil {
		t.Fatalf("the suite wrote no report: %v\n%s", runErr, output[max(0, len(output)-2000):])
	}
	return parseReport(t, data)
}

// parseReport returns the results of the tests that ran, given a JSON report from the Ginkgo test
// framework.
func parseReport(t *testing.T, data []byte) (results []result) {
	var suites []struct {
		SpecialSuiteFailureReasons []string
		SpecReports                []struct {
			ContainerHierarchyTexts           []string
			LeafNodeType, LeafNodeText, State string
			Failure                           struct {
				Message, ForwardedPanic string
				Location                struct {
					FileName   string
					LineNumber int
				}
			}
		}
	}
	if err := json.Unmarshal(data, &suites); err != nil || len(suites) != 1 {
		t.Fatalf("the report contains %d suites (error: %v), want 1", len(suites), err)
	}
	for _, reason := range suites[0].SpecialSuiteFailureReasons {
		t.Errorf("the suite did not run to completion: %s", reason)
	}
	for _, spec := range suites[0].SpecReports {
		passed := spec.State == "passed"
		// Ginkgo calls a test an "It" node. Other nodes, such as suite setup, count only if they
		// fail.
		if spec.State == "skipped" || spec.State == "pending" || (passed && spec.LeafNodeType != "It") {
			continue
		}
		r := result{name: strings.Join(append(spec.ContainerHierarchyTexts, spec.LeafNodeText), " ")}
		if f := spec.Failure; !passed {
			r.failure = fmt.Sprintf("%s:%d: %.500s", filepath.Base(f.Location.FileName), f.Location.LineNumber,
				strings.Join(strings.Fields(f.Message+" "+f.ForwardedPanic), " "))
		}
		results = append(results, r)
	}
	return results
}

// An exception matches tests that are expected to fail.
type exception struct {
	line int
	name *regexp.Regexp
}

// readExceptions returns the entries of testdata/exceptions.txt that apply to a target. Each line
// has the form "TARGET PATTERN ~ REASON", where TARGET is "node", "cluster" or "both".
func readExceptions(t *testing.T, target string) (list []exception) {
	data, err := os.ReadFile("testdata/exceptions.txt")
	if err != nil {
		t.Fatal(err)
	}
	for i, line := range strings.Split(string(data), "\n") {
		if line == "" || line[0] == '#' {
			continue
		}
		test, reason, _ := strings.Cut(line, " ~ ")
		appliesTo, pattern, _ := strings.Cut(test, " ")
		if reason == "" || !slices.Contains([]string{"both", "node", "cluster"}, appliesTo) {
			t.Fatalf("line %d of exceptions.txt must contain a target, a name and a reason", i+1)
		}
		if appliesTo == "both" || appliesTo == target {
			list = append(list, exception{line: i + 1, name: regexp.MustCompile("^(?:" + pattern + ")$")})
		}
	}
	return list
}
