// Package sources makes Go's test cache aware of the programs that a test builds.
//
// The cache repeats a test if a file changes that the test's own process has opened. It does not see
// the files that a child process reads, such as go build. Without this package, a test of a broken
// server would therefore print "ok (cached)".
//
// The cache ignores files outside the test's module. So run the tests of other modules, such as
// bench, with -count=1.
package sources

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// inputs is a template for go list. It prints the folder, the embedded files and the go.mod of each
// package of the main module.
const inputs = `{{if and .Module .Module.Main}}{{println .Dir}}{{println .Module.GoMod}}` +
	`{{range .EmbedFiles}}{{$.Dir}}/{{println .}}{{end}}{{end}}`

// Track makes the running test depend on the source of some packages and of all that they import.
// args are build flags and packages for go list, which runs in dir. Call it from a test, not from
// TestMain, whose files the cache does not record.
func Track(dir string, args ...string) error {
	goCommand := exec.Command("go")
	goCommand.Dir = dir
	return TrackLike(goCommand, args...)
}

// TrackLike is [Track] with the toolchain, folder and environment of another go command.
func TrackLike(goCommand *exec.Cmd, args ...string) error {
	os.Getenv("GOFLAGS") // the cache records variables too, and this one can replace files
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

// recordUse opens a file or folder. For a folder, the cache records the size and time of each file in it.
func recordUse(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return f.Close()
}
