// Package sources tells Go's test cache about the source files of binaries that a test builds.
//
// The go command reruns a cached test when a file that the test process opened has changed, but it
// cannot see the files read by a child process such as go build. Without this package, a test that
// builds the server would keep printing "ok (cached)" after the server had been broken.
//
// The cache ignores files outside the test's own module, so tests in other modules, such as bench,
// must be run with -count=1.
package sources

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// inputs is a go list template that prints the directory, go.mod file and embedded files of each
// package in the main module.
const inputs = `{{if and .Module .Module.Main}}{{println .Dir}}{{println .Module.GoMod}}` +
	`{{range .EmbedFiles}}{{$.Dir}}/{{println .}}{{end}}{{end}}`

// Track makes the running test's cached result depend on the source of the given packages and
// everything they import. It runs go list in dir with args, which holds build flags and package
// patterns. Call it from a test rather than from TestMain, because the cache does not record the
// files opened there.
func Track(dir string, args ...string) error {
	goCommand := exec.Command("go")
	goCommand.Dir = dir
	return TrackLike(goCommand, args...)
}

// TrackLike is like [Track], but uses the toolchain, working directory and environment of
// goCommand.
func TrackLike(goCommand *exec.Cmd, args ...string) error {
	// Reading GOFLAGS makes the cache track it, which matters because its flags can substitute
	// source files.
	os.Getenv("GOFLAGS")
	list := exec.Command(goCommand.Path, "list", "-deps", "-race=false", "-buildvcs=false", "-f", inputs)
	list.Args = append(list.Args, args...)
	list.Dir = goCommand.Dir
	list.Env = goCommand.Env
	list.Stderr = os.Stderr
	paths, err := list.Output()
	if err != nil {
		return fmt.Errorf("go list %s: %w", strings.Join(args, " "), err)
	}
	for line := range strings.Lines(string(paths)) {
		if path := strings.TrimSpace(line); path != "" {
			err = errors.Join(err, recordUse(path))
		}
	}
	return err
}

// recordUse opens and closes path so that the test cache records it as an input. For a directory,
// the cache records the size and modification time of every file in it.
func recordUse(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return f.Close()
}
