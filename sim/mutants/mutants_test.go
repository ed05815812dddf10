package mutants

import (
	"go/build"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
)

const root = "../.."

func load(t *testing.T) []*Mutant {
	t.Helper()
	all, err := Load(root)
	if err != nil || len(all) == 0 {
		t.Fatalf("Load() returned %d mutants and error %v, want at least one mutant and no error", len(all), err)
	}
	return all
}

// anyFileMatches reports whether any file that matches the glob pattern, relative to the module
// root, contains a match for the regular expression.
func anyFileMatches(t *testing.T, pattern, expression string) bool {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, pattern))
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(files, func(file string) bool {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		return regexp.MustCompile(expression).Match(content)
	})
}

// testExists reports whether the test named in a mutant's header exists, given the header's package
// and build tag.
func testExists(t *testing.T, m *Mutant) bool {
	t.Helper()
	linux := build.Default
	linux.GOOS = "linux"
	linux.BuildTags = []string{m.Tag}
	pkg, err := linux.ImportDir(filepath.Join(root, m.Package), 0)
	return err == nil && slices.ContainsFunc(append(pkg.TestGoFiles, pkg.XTestGoFiles...), func(file string) bool {
		return anyFileMatches(t, m.Package+"/"+file, "func "+m.Test+`\(`)
	})
}

func TestPatches_ApplyAndNameATestThatExists(t *testing.T) {
	for _, m := range load(t) {
		patch := Dir + "/" + m.Name + ".patch"
		if !testExists(t, m) {
			t.Errorf("%s: with the build tag %q, package %s has no test named %s. Update the header to "+
				"name the test that now detects this bug.",
				patch, m.Tag, m.Package, m.Test)
		}
		files, err := m.Apply()
		if err != nil {
			t.Errorf("%s no longer applies: %v\n"+
				"Introduce the same bug in the current code, replace the diff with the output of git diff "+
				"-U2, revert the bug, and verify with: make mutants ARGS=%s", patch, err, m.Name)
		}
		for name, text := range files {
			if _, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution); err != nil {
				t.Errorf("%s produces a file that does not parse: %v", patch, err)
			}
		}
	}
}

// A few bugs are compiled into the production code behind switches, so that the laboratory (the
// interactive site in lab/) can enable them. All other bugs must be patches. Every switch needs a
// constant in package mutant, so checking those constants prevents new switches from being added.
func TestSwitches_ExistOnlyForTheLaboratory(t *testing.T) {
	all := load(t)
	for _, bug := range mutant.All() {
		name := bug.String()
		// The laboratory uses a switch if an experiment assigns it to o.Bug or if form.js lists it.
		inExperiment := anyFileMatches(t, "lab/experiments/*.go", `o\.Bug = .*"`+name+`"`)
		if !inExperiment && !anyFileMatches(t, "lab/site/page/form.js", "'"+name+"':") {
			t.Errorf("the laboratory does not use the switch %s; replace the switch with a patch in %s", name, Dir)
		}
		if !slices.ContainsFunc(all, func(m *Mutant) bool { return m.Name == name }) {
			t.Errorf("%s has no patch in %s, so no test is known to detect it", name, Dir)
		}
	}
}

// example is a patch with two hunks for a.go (replace "two" with "2", and delete "four") and one
// for b.go (add "seven"). Its empty line is a context line whose leading space was stripped.
const example = `The sum is wrong.

Test: go test -run TestSum ./sum
Simulator: -nodes 3

diff --git a/a.go b/a.go
--- a/a.go
+++ b/a.go
@@ -90,3 +90,3 @@ func sum
 one
-two
+2

@@ -95,2 +95,1 @@
-four
 five
--- a/b.go
+++ b/b.go
@@ -2,1 +2,2 @@
 six
+seven
`

// apply applies a patch to a temporary module that contains the files a.go and b.go. The argument a
// is the content of a.go.
func apply(t *testing.T, patch, a string) (map[string]string, error) {
	t.Helper()
	dir := t.TempDir()
	if err := os.MkdirAll(filepath.Join(dir, Dir), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{Dir + "/sum.patch": patch, "a.go": a, "b.go": "b\nsix\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	all, err := Load(dir)
	if err != nil {
		return nil, err
	}
	return all[0].Apply()
}

// The hunk headers in example refer to lines 90 and 95, but a.go has only seven lines, so the patch
// applies only if line numbers are ignored.
func TestApply_FindsHunksByTheirText(t *testing.T) {
	got, err := apply(t, example, "a\none\ntwo\n\nthree\nfour\nfive\n")
	want := map[string]string{"a.go": "a\none\n2\n\nthree\nfive\n", "b.go": "b\nsix\nseven\n"}
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("Apply() = %q, %v, want %q", got, err, want)
	}
}

func TestApply_RejectsInvalidPatches(t *testing.T) {
	const matching = "a\none\ntwo\n\nfour\nfive\n"
	head, _, _ := strings.Cut(example, "diff")
	// Each case lists the patch, the contents of a.go, and a substring of the expected error. In
	// "part of a line", the context line "one" must not match the end of "none".
	for name, c := range map[string]struct{ patch, file, want string }{
		"changed line":   {example, "a\none\nTWO\n\nfour\nfive\n", "0 times"},
		"part of a line": {example, "a\nnone\ntwo\n\nfour\nfive\n", "0 times"},
		"two places":     {example, matching + matching, "2 times"},
		"wrong count":    {strings.Replace(example, "-90,3", "-90,4", 1), matching, "must count 3 lines before"},
		"no test":        {strings.Replace(example, "Test:", "Try:", 1), matching, "header"},
		"no diff":        {head, matching, "no unified diff"},
	} {
		if _, err := apply(t, c.patch, c.file); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got error %v, want an error containing %q", name, err, c.want)
		}
	}
}
