package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// handoutMarker is a file that exists only in a handout, the copy of the repository without
// solutions that a teacher gives to students.
const handoutMarker = "learn/handout.txt"

var errHandout = errors.New("this is a handout, which has no solutions")

// handoutEntries lists glob patterns for the top-level files and directories that are copied into a
// handout. VegaDB itself is included because the course pages link to it and the projects modify
// it. Everything else is omitted, including the Git history and any notes or submissions that a
// teacher keeps in the root directory.
var handoutEntries = strings.Fields("go.mod go.sum *.go README.md CONTRIBUTING.md CHANGELOG.md LICENSE " +
	"Makefile SECURITY.md .github .gitignore biome.json bench client cmd docs examples internal " +
	"lab learn packaging scripts sim test vegadbtest")

func isHandout() bool {
	_, err := os.Stat(handoutMarker)
	return err == nil
}

// hasSolutions reports whether path is a file or directory that contains solutions, correct or not,
// or a test that depends on them.
func hasSolutions(path string) bool {
	path = filepath.ToSlash(path)
	if !strings.HasPrefix(path, "learn/") {
		return false
	}
	name := filepath.Base(path)
	inTool := strings.HasPrefix(path, "learn/exercise/") || strings.HasPrefix(path, "learn/raftgrader/")
	testsTheCourse := path == "learn/learn_test.go" || (inTool && strings.HasSuffix(name, "_test.go"))
	return testsTheCourse || name == "failure.html" ||
		strings.HasPrefix(name, "solution") || strings.HasPrefix(name, "attempt-")
}

// isScratch reports whether name looks like a hidden file, an editor backup or a leftover from a
// merge. Any of these could be a copy of a solution.
func isScratch(name string) bool {
	isBackup := strings.HasSuffix(name, "~") || slices.Contains([]string{".orig", ".rej", ".bak"}, filepath.Ext(name))
	return isBackup || (strings.HasPrefix(name, ".") && name != ".gitignore")
}

// makeHandout copies the repository to dir, which must not exist yet, and replaces each solution
// with a stub.
func makeHandout(dir string, out io.Writer) error {
	// List the files first, because dir may be inside the repository.
	paths, err := handoutFiles()
	if err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return fmt.Errorf("cannot create a new directory for the handout: %w", err)
	}
	for _, path := range paths {
		if err := copyToHandout(path, dir); err != nil {
			return errors.Join(err, os.RemoveAll(dir))
		}
	}
	const note = "This copy of the course has stubs in place of the solutions. Start with README.md in " +
		"this directory.\n"
	if err := os.WriteFile(filepath.Join(dir, handoutMarker), []byte(note), 0o644); err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	fmt.Fprintf(out, "Created the handout in %s, with %d exercises and no solutions.\n", dir, len(steps))
	return nil
}

// handoutFiles returns the paths of the files to copy into a handout.
func handoutFiles() (paths []string, err error) {
	visit := func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		skip := hasSolutions(path) || isScratch(entry.Name())
		if skip && entry.IsDir() {
			return filepath.SkipDir
		}
		if !skip && entry.Type().IsRegular() {
			paths = append(paths, path)
		}
		return nil
	}
	for _, pattern := range handoutEntries {
		// Glob fails only for a malformed pattern.
		matches, _ := filepath.Glob(pattern)
		for _, match := range matches {
			if err := filepath.WalkDir(match, visit); err != nil {
				return nil, err
			}
		}
	}
	return paths, nil
}

// copyToHandout copies one file into dir. It replaces any solution in memory, so the solution is
// never written to dir.
func copyToHandout(path, dir string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	content, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	for _, s := range steps {
		if path != s.path(s.File) {
			continue
		}
		if s.inProgress() {
			return s.errInProgress()
		}
		if content, err = s.stub(content); err != nil {
			return err
		}
	}
	target := filepath.Join(dir, path)
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	// Keep the file's permissions, but make sure that its owner can write to it.
	return os.WriteFile(target, content, info.Mode().Perm()|0o200)
}

func (s step) errInProgress() error {
	return fmt.Errorf("step %d contains your own version. First run: go run ./learn/exercise %[1]d restore", s.Number)
}
