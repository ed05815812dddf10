package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/prakashpandey/vegadb/sim/mutants"
	"github.com/prakashpandey/vegadb/sim/runner"
)

// trials builds and runs tests and simulator binaries, both with and without the patch of a mutant
// (a known bug). The run without the patch is the control: it shows that a failure is caused by the
// bug.
type trials struct {
	dir    string          // holds the patched files and the binaries
	passed map[string]bool // the tests that passed without a patch, keyed by package and name
}

func newTrials(dir string) *trials { return &trials{dir: dir, passed: map[string]bool{}} }

// path returns the path of a file in t.dir. If name is itself a path, its slashes are replaced with
// underscores.
func (t *trials) path(name string) string {
	return filepath.Join(t.dir, strings.ReplaceAll(name, "/", "_"))
}

// patch writes patched copies of the files that a mutant changes. It returns a map from each
// original path to the path of its copy.
func (t *trials) patch(m *mutants.Mutant) (replace map[string]string, err error) {
	files, err := m.Apply()
	replace = map[string]string{}
	for name, text := range files {
		replace[name] = t.path(name)
		err = errors.Join(err, os.WriteFile(t.path(name), []byte(text), 0o600))
	}
	return replace, err
}

// test checks that a mutant's test passes without the patch and fails with it, and returns an error
// otherwise. It also returns the output of the last command that it ran.
func (t *trials) test(m *mutants.Mutant) (output string, err error) {
	replace, err := t.patch(m)
	if err != nil {
		return "", fmt.Errorf("the patch does not apply: %w", err)
	}
	if !t.passed[m.Package+m.Test] {
		// Use a separate binary path for each package, so that go links each unpatched test binary
		// only once.
		output, err = t.runTest(m, t.path(m.Package+".test"), nil)
		if err != nil || !strings.Contains(output, "--- PASS: "+m.Test+" ") {
			return output, errors.New("the test does not pass without the patch")
		}
		t.passed[m.Package+m.Test] = true
	}
	output, err = t.runTest(m, t.path("mutant.test"), replace)
	switch {
	case err == nil:
		return "", fmt.Errorf("%s passes with the patch", m.Test)
	case strings.Contains(output, "panic: test timed out"):
		return output, errors.New("the test hangs with the patch")
	// The bug was detected. A panic counts too, since one in a background goroutine ends the
	// process without a FAIL line.
	case strings.Contains(output, "--- FAIL: "+m.Test+" "), strings.Contains(output, "\npanic: "):
		return output, nil
	}
	return output, err
}

// runTest builds the test binary for a mutant's package at the path program, using the file
// replacements in replace, and runs the mutant's test.
func (t *trials) runTest(m *mutants.Mutant, program string, replace map[string]string) (string, error) {
	// The build runs in the package's directory, which may be a module of its own.
	root, err := os.Getwd()
	if err != nil {
		return "", err
	}
	absolute := map[string]string{}
	for name, patched := range replace {
		absolute[filepath.Join(root, name)] = patched
	}
	overlay, err := json.Marshal(map[string]any{"Replace": absolute})
	if err != nil {
		return "", err
	}
	if err := os.WriteFile(t.path("overlay.json"), overlay, 0o600); err != nil {
		return "", err
	}
	// Skip vet and debug information to speed up the build.
	build := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-w", "-overlay", t.path("overlay.json"),
		"-tags", m.Tag, "-o", program)
	build.Dir = m.Package
	if output, err := build.CombinedOutput(); err != nil {
		return string(output), fmt.Errorf("the build fails: %w", err)
	}
	test := exec.Command(program, "-test.v", "-test.timeout=3m", "-test.run=^"+m.Test+"$")
	test.Dir = m.Package
	output, err := test.CombinedOutput()
	return string(output), err
}

// search runs the simulator with the mutant's patch, trying the given number of seeds starting at 1.
// It returns the first run that fails, or nil if all pass. It returns an error if that seed also
// fails without the patch.
func (t *trials) search(m *mutants.Mutant, seeds int) (*runner.Run, error) {
	replace, err := t.patch(m)
	if err != nil {
		return nil, err
	}
	ctx := context.Background()
	control := runner.Program{Path: t.path("simulator")}
	patched := runner.Program{Path: t.path("mutant.simulator"), Replace: replace}
	if err := errors.Join(control.Build(ctx), patched.Build(ctx)); err != nil {
		return nil, err
	}
	for r := range patched.Runs(ctx, runner.Seeds{First: 1, Count: seeds}, m.Simulator...) {
		if !r.Failed() {
			continue
		}
		if unpatched := control.Run(ctx, r.Seed, m.Simulator...); unpatched.Failed() {
			return nil, fmt.Errorf("seed %d also fails without the patch:\n%s", r.Seed, unpatched.Report)
		}
		return r, nil
	}
	return nil, nil
}
