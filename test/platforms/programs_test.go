//go:build platforms

package platforms

import (
	"os"
	"path/filepath"
	"testing"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// goFor runs the go command in the repository's root, compiling for the given platform.
func goFor(t *testing.T, goos, goarch string, args ...string) string {
	t.Helper()
	return command(t, "env", append([]string{"-C", root, "CGO_ENABLED=0", "GOOS=" + goos, "GOARCH=" + goarch, "go"}, args...)...)
}

// build compiles main packages for a platform, and returns the directory that contains the programs.
func build(t *testing.T, goos, goarch string, packages ...string) string {
	t.Helper()
	dir := t.TempDir()
	goFor(t, goos, goarch, append([]string{"build", "-o", dir}, packages...)...)
	return dir
}

// wrapper returns the path of a new script that runs a shell command with the script's arguments.
func wrapper(t *testing.T, shellCommand string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "wrapper")
	check(t, os.WriteFile(path, []byte("#!/bin/sh\nexec "+shellCommand+" \"$@\"\n"), 0o700))
	return path
}
