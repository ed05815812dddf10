package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

// maxReportLines is the maximum number of lines of test output shown for a failing step.
const maxReportLines = 12

// grade runs this repository's tests on the student's code in dir. It grades the steps with the
// given numbers, or all steps if there are none, and returns an error unless they all pass.
//
// A teacher runs it in the full repository, and dir is a student's handout: a copy of the
// repository in which the student has filled in the exercises. Apart from the package being graded,
// the tests use the teacher's reference solutions. grade therefore fails if those are missing,
// either because this repository is itself a handout or because a step is in progress, with its
// solution replaced by a stub.
func grade(dir string, numbers []string, out io.Writer) error {
	if isHandout() {
		return fmt.Errorf("%w: run grade in the full repository", errHandout)
	}
	if _, err := os.Stat(filepath.Join(dir, "learn")); err != nil {
		return fmt.Errorf("DIR must be the root directory of the student's handout: %w", err)
	}
	for _, s := range steps {
		if s.inProgress() {
			return s.errInProgress()
		}
	}
	var chosen []step
	for _, number := range numbers {
		s, err := findStep(number)
		if err != nil {
			return err
		}
		chosen = append(chosen, s)
	}
	if len(chosen) == 0 {
		chosen = steps
	}

	failed := 0
	for _, s := range chosen {
		problem, err := s.grade(dir)
		if err != nil {
			return fmt.Errorf("step %d could not be graded: %w", s.Number, err)
		}
		if problem == "" {
			fmt.Fprintf(out, "step %2d  pass\n", s.Number)
			continue
		}
		failed++
		fmt.Fprintf(out, "step %2d  FAIL\n", s.Number)
		lines := strings.Split(strings.TrimSpace(problem), "\n")
		for _, line := range lines[:min(len(lines), maxReportLines)] {
			fmt.Fprintln(out, "        ", line)
		}
	}
	fmt.Fprintf(out, "%d of %d steps pass\n", len(chosen)-failed, len(chosen))
	if failed > 0 {
		return errors.New("some steps failed")
	}
	return nil
}

// grade tests the student's version of the step. It returns a description of the failure, or "" if
// the tests pass.
func (s step) grade(dir string) (problem string, err error) {
	if _, err := os.Stat(filepath.Join(dir, s.path(s.File))); err != nil {
		return err.Error(), nil
	}
	replace, err := s.overlay(dir)
	if err != nil {
		return "", err
	}
	scratch, err := os.MkdirTemp("", "vega-grade-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(scratch)
	overlayFile := filepath.Join(scratch, "overlay.json")
	// Encoding a map of strings cannot fail.
	overlay, _ := json.Marshal(map[string]any{"Replace": replace})
	if err := createFile(overlayFile, overlay); err != nil {
		return "", err
	}
	flags, err := exec.Command("go", "env", "GOFLAGS").Output()
	if err != nil {
		return "", err
	}

	// Pass the overlay in GOFLAGS so that it also applies to any binaries that a test builds.
	test := exec.Command("go", "test", "-json", "-count=1", "-vet=off", "-timeout=2m", "./learn/"+s.Folder+"/...")
	test.Env = append(os.Environ(), fmt.Sprintf("GOFLAGS=%s '-overlay=%s'", bytes.TrimSpace(flags), overlayFile))
	output, err := test.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		return "", err
	}
	return summarize(output, err == nil), nil
}

// overlay returns the file replacements for go's -overlay flag. Only the exercise files in the
// step's package, and any files that the student added to that package, are read from the student's
// directory. The tests and all other packages come from the teacher's copy, so a mistake in one
// package does not cause later steps to fail.
func (s step) overlay(dir string) (replace map[string]string, err error) {
	dir, err = filepath.Abs(dir)
	if err != nil {
		return nil, err
	}
	pkgDir := filepath.Dir(s.path(s.File))
	entries, err := os.ReadDir(filepath.Join(dir, pkgDir))
	if err != nil {
		return nil, err
	}
	replace = map[string]string{}
	for _, entry := range entries {
		path := filepath.Join(pkgDir, entry.Name())
		_, err := os.Stat(path)
		isSource := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
		// path is relative to the teacher's copy, so a file that does not exist there was added by
		// the student.
		if isSource && (isExercise(path) || errors.Is(err, fs.ErrNotExist)) {
			replace[path] = filepath.Join(dir, path)
		}
	}
	// The tests that run incorrect solutions check the grader rather than the student, so hide
	// them. Mapping a file to "" removes it from the build.
	err = filepath.WalkDir(s.path("."), func(path string, _ fs.DirEntry, err error) error {
		if hasSolutions(path) && strings.HasSuffix(path, "_test.go") {
			replace[path] = ""
		}
		return err
	})
	return replace, err
}

// isExercise reports whether path is the file that the student edits in some step.
func isExercise(path string) bool {
	for _, s := range steps {
		if path == s.path(s.File) {
			return true
		}
	}
	return false
}

// summarize extracts a description of the failure from the output of "go test -json". It returns ""
// if the tests passed.
func summarize(output []byte, succeeded bool) string {
	var report strings.Builder
	ranTests := map[string]bool{} // by package
	for line := range bytes.Lines(output) {
		var event struct{ Action, Package, Test, Output string }
		if json.Unmarshal(line, &event) != nil {
			report.Write(line)
			continue
		}
		if event.Action == "pass" && event.Test != "" {
			ranTests[event.Package] = true
		}
		// go test also reports success if an init function calls os.Exit(0), so require at least
		// one passing test.
		if event.Action == "pass" && !ranTests[event.Package] {
			return "The program exited before its tests ran."
		}
		if !isProgress(strings.TrimSpace(event.Output)) {
			report.WriteString(event.Output)
		}
	}
	if succeeded {
		return ""
	}
	return report.String() + "go test failed"
}

// isProgress reports whether line is a status line from go test rather than a test's own output.
func isProgress(line string) bool {
	for _, prefix := range []string{"=== ", "--- PASS", "PASS", "FAIL", "ok ", "? "} {
		if strings.HasPrefix(line, prefix) {
			return true
		}
	}
	return false
}
