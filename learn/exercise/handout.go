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

// handoutMarker exists only in a handout.
const handoutMarker = "learn/handout.txt"

var errHandout = errors.New("this is a handout, which has no solutions")

// handoutEntries are the patterns of the top-level files and folders that a handout gets. The pages link to
// the product, and the projects change it, so it is included. Everything else stays behind: Git's history,
// and any notes or students' folders that a teacher keeps in the top folder.
var handoutEntries = strings.Fields(`go.mod go.sum *.go README.md CONTRIBUTING.md CHANGELOG.md LICENSE Makefile
	SECURITY.md .github findings
	.gitignore bench client cmd docs examples internal lab learn packaging scripts sim test vegadbtest`)

func isHandout() bool {
	_, err := os.Stat(handoutMarker)
	return err == nil
}

// hasSolutions reports whether a file or folder contains solutions, right or wrong, or is a test that needs them.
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

// isScratch reports whether a name is that of a hidden file, an editor's backup or a leftover of a merge.
// Any of them may be a copy of a solution.
func isScratch(name string) bool {
	isBackup := strings.HasSuffix(name, "~") || slices.Contains([]string{".orig", ".rej", ".bak"}, filepath.Ext(name))
	return isBackup || (strings.HasPrefix(name, ".") && name != ".gitignore")
}

// makeHandout copies the repository to the new folder dir, with a stub in place of each solution.
func makeHandout(dir string, out io.Writer) error {
	// List the files first, because dir may be inside the repository.
	paths, err := handoutFiles()
	if err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o755); err != nil {
		return fmt.Errorf("a handout needs a new folder: %w", err)
	}
	for _, path := range paths {
		if err := copyToHandout(path, dir); err != nil {
			return errors.Join(err, os.RemoveAll(dir))
		}
	}
	const note = "This copy of the course has stubs in place of the solutions. Start with README.md in this folder.\n"
	if err := os.WriteFile(filepath.Join(dir, handoutMarker), []byte(note), 0o644); err != nil {
		return errors.Join(err, os.RemoveAll(dir))
	}
	fmt.Fprintf(out, "The handout is in %s. It has %d exercises, and no solutions.\n", dir, len(steps))
	return nil
}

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
		matches, _ := filepath.Glob(pattern) // The patterns are valid.
		for _, match := range matches {
			if err := filepath.WalkDir(match, visit); err != nil {
				return nil, err
			}
		}
	}
	return paths, nil
}

// copyToHandout copies one file. A solution is replaced in memory, so it never reaches dir.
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
		if s.isOut() {
			return s.errStillOut()
		}
		if content, err = s.stub(content); err != nil {
			return err
		}
	}
	target := filepath.Join(dir, path)
	if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
		return err
	}
	return os.WriteFile(target, content, info.Mode().Perm()|0o200)
}

func (s step) errStillOut() error {
	return fmt.Errorf("step %d has your own version. First run: go run ./learn/exercise %[1]d restore", s.Number)
}
