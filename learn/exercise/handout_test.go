//go:build integration || long

package main

import (
	"bytes"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// A handout is the copy of the repository that a teacher gives to students. It must not contain
// solutions, Git history or stray files. The tests in main_test.go check that each stub compiles.
//
// In both tests here, inCopy changes to a temporary copy of the course and returns the real
// repository's root. mustRun runs the exercise command with the given arguments and returns its
// output. For example, mustRun(t, "7") replaces the solution to step 7 with a stub, and mustRun(t,
// "7", "solution") prints that solution.
func TestHandout_HasNoSolutions(t *testing.T) {
	inCopy(t)
	// Plant files that must not be copied: Git data, a teacher's own file, a saved attempt and an
	// editor backup.
	secrets := []string{
		".git/HEAD", "marks.csv", "learn/07-ring/attempt-1.txt", "learn/07-ring/placement/placement.go~",
	}
	for _, name := range secrets {
		os.MkdirAll(filepath.Dir(name), 0o755)
		write(t, name, []byte("secret"))
	}
	// Run the handout subcommand with "handout" as the target directory. A second run must not
	// overwrite it.
	mustRun(t, "handout", "handout")
	if err := run([]string{"handout", "handout"}, io.Discard); err == nil {
		t.Error("creating a handout in an existing directory succeeded, want an error")
	}

	// Concatenate all the handout's files, so that they can be searched for solution code.
	var everything []byte
	err := filepath.WalkDir("handout", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && strings.Contains(path, "solution") {
			t.Errorf("the handout contains %s, want no solution files", path)
		}
		if err == nil && !entry.IsDir() {
			everything = append(everything, read(t, path)...)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range secrets {
		if _, err := os.Stat(filepath.Join("handout", name)); err == nil {
			t.Errorf("the handout contains %s, want it to be omitted", name)
		}
	}
	for _, s := range steps {
		// Individual lines are bound to occur elsewhere by chance, so report a leak only if most of
		// the solution's long lines are found.
		lines := 0
		found := 0
		stub := read(t, filepath.Join("handout", s.path(s.File)))
		for line := range bytes.Lines([]byte(mustRun(t, strconv.Itoa(s.Number), "solution"))) {
			if line = bytes.TrimSpace(line); len(line) > 25 && !bytes.Contains(stub, line) {
				lines++
				if bytes.Contains(everything, line) {
					found++
				}
			}
		}
		if lines == 0 || found > lines/2 {
			t.Errorf("step %d: the handout contains %d of the solution's %d long lines, want at most half",
				s.Number, found, lines)
		}
	}

	// Inside a handout, the stubs are already in place and there are no solutions to print.
	t.Chdir("handout")
	if got := mustRun(t, "7"); !strings.Contains(got, "already in place") {
		t.Errorf("in a handout, exercise 7 printed the following, want a note that the stub is "+
			"already in place:\n%s", got)
	}
	if err := run([]string{"7", "solution"}, io.Discard); err != errHandout {
		t.Errorf("in a handout, exercise 7 solution returned %v; want %v", err, errHandout)
	}
}

func TestGrade_RunsTheTeachersTestsOnTheStudentsCode(t *testing.T) {
	root := inCopy(t)
	student, _ := os.Getwd()
	// The student has not solved step 1 and has deleted its test. Step 2 is solved with the help of
	// an additional file. Step 7 tries to cheat by exiting before the tests run.
	mustRun(t, "1")
	write(t, "learn/01-protocol/protocol/protocol_test.go", []byte("package protocol"))
	table := "learn/02-table/table/table.go"
	write(t, table, append(read(t, table), "var _ = helper"...))
	write(t, "learn/02-table/table/helper.go", []byte("package table\nfunc helper() {}"))
	write(t, "learn/07-ring/placement/cheat.go", []byte("package placement\nimport \"os\"\nfunc init() { os.Exit(0) }"))

	// Grade from the real repository. "big-endian" is part of the advice in the teacher's test for
	// step 1, which proves that this test ran although the student removed it.
	t.Chdir(root)
	var out strings.Builder
	err := run([]string{"grade", student, "1", "2", "7"}, &out)
	for _, want := range []string{
		"step  1  FAIL", "big-endian", "step  2  pass", "exited before", "1 of 3 steps pass",
	} {
		if err == nil || !strings.Contains(out.String(), want) {
			t.Fatalf("grade returned %v, want an error and a report containing %q; report:\n%s", err, want, &out)
		}
	}
}
