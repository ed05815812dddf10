package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
	"github.com/prakashpandey/vegadb/sim/runner"
)

// tests are the tests of the packages and the simulator, built with mutants.
type tests struct {
	dir   string
	world *runner.Program
}

const (
	// testTimeout is the time limit for one test. A mutant also counts as found if the test hangs.
	testTimeout = 90 * time.Second
	// histories is the test that simulates single groups. It has the flag -seeds.
	histories = "TestGroup_KeepsItsPromisesInRandomHistories"
	mostSeeds = 100_000
)

func buildTests(chosen []entry) (*tests, error) {
	world, err := runner.Build(context.Background(), "mutants")
	if err != nil {
		return nil, err
	}
	t := &tests{filepath.Dir(world.Path), world}
	packages := map[string]bool{"cluster/raftgroup": true}
	for _, e := range chosen {
		packages[e.pkg] = true
	}
	for pkg := range packages {
		cmd := exec.Command("go", "test", "-tags", "mutants,long", "-c", "-o", t.program(pkg), "./internal/"+pkg)
		if out, err := cmd.CombinedOutput(); err != nil {
			world.Remove()
			return nil, fmt.Errorf("build the tests of internal/%s: %w\n%s", pkg, err, out)
		}
	}
	return t, nil
}

func (t *tests) program(pkg string) string {
	return filepath.Join(t.dir, strings.ReplaceAll(pkg, "/", "-")+".test")
}

// fails runs one test with a mutant and reports whether it fails. The error means that the test could not
// be run.
func (t *tests) fails(
	pkg, test string, b mutant.Bug, timeout time.Duration, args ...string,
) (failed bool, out []byte, err error) {
	cmd := exec.Command(t.program(pkg),
		append([]string{"-test.v", "-test.run=^" + test + "$", "-test.timeout=" + timeout.String()}, args...)...)
	cmd.Dir = filepath.Join("internal", pkg)
	cmd.Env = append(os.Environ(), mutant.Variable+"="+b.String())
	out, err = cmd.CombinedOutput()
	var exit *exec.ExitError
	switch {
	case bytes.Contains(out, []byte("no tests to run")):
		return false, out, fmt.Errorf("internal/%s has no test %s", pkg, test)
	case err == nil:
		return false, out, nil
	case errors.As(err, &exit) && (bytes.Contains(out, []byte("--- FAIL")) || bytes.Contains(out, []byte("panic: "))):
		return true, out, nil
	}
	return false, out, fmt.Errorf("run %s of internal/%s: %w\n%s", test, pkg, err, out)
}

// seedLine matches the line that histories prints before each seed.
var seedLine = regexp.MustCompile(`(?m)^seed (\d+)$`)

// timedOut is the output of a test after a timeout.
var timedOut = []byte("panic: test timed out")

// groups runs random histories of a group, from seed 0 on.
func (t *tests) groups(b mutant.Bug, limit time.Duration) (s search, err error) {
	failed, out, err := t.fails("cluster/raftgroup", histories, b, limit, fmt.Sprint("-seeds=", mostSeeds))
	if err != nil {
		return s, err
	}
	s.tried, err = lastSeed(out)
	s.caught = failed && !bytes.Contains(out, timedOut)
	return s, err
}

// lastSeed returns the number of seeds that were started.
func lastSeed(out []byte) (int, error) {
	lines := seedLine.FindAllSubmatch(out, -1)
	if len(lines) == 0 {
		return 0, errors.New("the histories of a group do not print their seeds")
	}
	n, err := strconv.Atoi(string(lines[len(lines)-1][1]))
	return n + 1, err
}
