//go:build integration || long

package sources

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// testOfProgram is the source of the generated module's only test.
const testOfProgram = `package sources

import "testing"

func TestProgram_IsTracked(t *testing.T) {
	if err := Track("..", "./program"); err != nil {
		t.Fatal(err)
	}
}
`

// The test creates a small module whose only test tracks a command. It then runs go test after each
// change to the command's sources and checks whether the result came from the cache.
func TestTrack_RerunsATestWhenItsBinaryChanges(t *testing.T) {
	module := t.TempDir()
	write := func(name, text string) {
		t.Helper()
		path := filepath.Join(module, name)
		old := time.Now().Add(-time.Hour) // the cache distrusts freshly written files
		err := errors.Join(
			os.MkdirAll(filepath.Dir(path), 0o700),
			os.WriteFile(path, []byte(text), 0o600),
			os.Chtimes(path, old, old))
		if err != nil {
			t.Fatal(err)
		}
	}
	wantCached := func(when string, want bool) {
		t.Helper()
		output, err := exec.Command("go", "-C", module, "test", "-vet=off", "./sources").CombinedOutput()
		if err != nil || strings.Contains(string(output), "(cached)") != want {
			t.Fatalf("%s, go test printed %q (%v), want cached = %v", when, output, err, want)
		}
	}
	thisPackage, err := os.ReadFile("sources.go")
	if err != nil {
		t.Fatal(err)
	}
	// The module's test tracks ./program, which imports ./library. The test itself imports neither,
	// so only Track can make the cache notice their changes.
	write("go.mod", "module example\ngo 1.26\n")
	write("sources/sources.go", string(thisPackage))
	write("sources/sources_test.go", testOfProgram)
	write("program/main.go", `package main; import _ "example/library"; func main() {}`)
	write("library/library.go", "package library")

	wantCached("on the first run", false)
	wantCached("without a change", true)
	write("library/library.go", `package library; func init() { panic("broken") }`)
	wantCached("after an imported package changed", false)
	write("program/more.go", "package main")
	wantCached("after a file was added", false)
}
