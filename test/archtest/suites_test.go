package archtest

import (
	"go/build"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// This file checks how the test suites are organized: a plain "go test ./..." must stay fast, and
// the commands in the Makefile and in CI must not silently select no tests.

// mayLinkAServer lists the packages whose untagged tests may link a complete server. The list is
// kept short because each such package adds several seconds to go test ./..., and nearly every edit
// invalidates its cached result.
const mayLinkAServer = ". vegadbtest cli/servercmd learn/..."

// defaultImports returns the imports of each package's code and of its tests, considering only the
// files that are built without tags.
func defaultImports(t *testing.T) (codeImports, testImports map[string][]string) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	codeImports = map[string][]string{}
	testImports = map[string][]string{}
	for _, f := range files {
		included, err := build.Default.MatchFile(filepath.Split(filepath.Join(root, f.Path)))
		if err != nil {
			t.Fatal(err)
		}
		if !included {
			continue
		}
		imports := codeImports
		if f.Test {
			imports = testImports
		}
		for _, path := range f.Imports {
			name, _ := relative(path)
			imports[f.Package] = append(imports[f.Package], name)
		}
	}
	return codeImports, testImports
}

// The test follows the imports of each package's untagged tests transitively. A test binary that
// reaches package app contains a complete server.
func TestDefaultTests_LinkFewServers(t *testing.T) {
	codeImports, testImports := defaultImports(t)
	for pkg, imports := range testImports {
		linked := linkedBy(codeImports, append(imports, pkg)...)
		if linked["internal/app"] && !matches(mayLinkAServer, pkg) {
			t.Errorf("the tests of %s link a complete server; add the integration build tag", pkg)
		}
	}
}

// Go selects the highest version of a module that any dependency requires, even if only the tests of
// that dependency use it. An application that adds vegadbtest must keep its own Redis client.
func TestMainModule_RequiresNoRedisClient(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	if line := regexp.MustCompile(`(?i).*(redis|redigo|valkey).*`).Find(text); line != nil {
		t.Errorf("go.mod requires %s; use resptest, or move the test to test/embedded", line)
	}
}

// CI runs the tests with and without the integration and simulator tags. Those tags must only add test
// files, because the second run covers only the packages that have more test files.
func TestTierTags_OnlyAddTestFiles(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	tagged := build.Default
	tagged.BuildTags = []string{"integration", "simulator"}
	added := 0
	for _, f := range files {
		dir, name := filepath.Split(filepath.Join(root, f.Path))
		without, err := build.Default.MatchFile(dir, name)
		if err != nil {
			t.Fatal(err)
		}
		with, err := tagged.MatchFile(dir, name)
		if err != nil {
			t.Fatal(err)
		}
		switch {
		case with == without:
		case without:
			t.Errorf("the tags %v exclude %s", tagged.BuildTags, f.Path)
		case !f.Test:
			t.Errorf("%s requires one of the tags %v, but is not a test file", f.Path, tagged.BuildTags)
		default:
			added++
		}
	}
	if added == 0 {
		t.Errorf("the tags %v add no files; the comparison is broken", tagged.BuildTags)
	}
}

var (
	runFlag       = regexp.MustCompile(` -run[ =]'?([^' \n]+)`)
	requiresTests = regexp.MustCompile(`\$\((TEST\)|REQUIRE_TESTS\)|call TEST_IN,)|require-tests\.sh`)
)

// A -run pattern that matches no test passes silently, for example after a rename. Every command in
// the Makefile and in CI that uses -run must therefore go through require-tests.sh.
func TestTargets_FailIfTheySelectNoTest(t *testing.T) {
	tests := slices.Collect(maps.Keys(moduleTests(t)))
	files, err := filepath.Glob(filepath.Join(root, ".github/workflows/*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range append(files, filepath.Join(root, "Makefile"), filepath.Join(root, ".ci/run")) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		// Join continuation lines, so that each command is on a single line.
		for command := range strings.Lines(strings.ReplaceAll(string(text), "\\\n", " ")) {
			for _, flag := range runFlag.FindAllStringSubmatch(command, -1) {
				if !requiresTests.MatchString(command) {
					t.Errorf("%s: run this command with scripts/require-tests.sh: %s", file, command)
				}
				// The script detects a pattern that matches no test, but not a single alternative
				// that matches none, so check each alternative here.
				for pattern := range strings.SplitSeq(flag[1], "|") {
					// A pattern that contains a make variable cannot be checked without expanding
					// it.
					isVariable := strings.Contains(pattern, "$(")
					if !isVariable && !slices.ContainsFunc(tests, regexp.MustCompile(pattern).MatchString) {
						t.Errorf("%s: -run %s matches no test", file, pattern)
					}
				}
			}
		}
	}
}

// OpenTelemetry's exporter adds about 14 MB to a binary, so only programs that ask for it may link it.
func TestOpenTelemetry_IsLinkedOnlyOnRequest(t *testing.T) {
	codeImports, _ := defaultImports(t)
	for pkg, want := range map[string]bool{
		"cmd/vega-server": true, "vegadbotel": true,
		".": false, "client": false, "cmd/vega-client": false, "cmd/vega-router": false,
	} {
		linked := slices.Collect(maps.Keys(linkedBy(codeImports, pkg)))
		if got := slices.ContainsFunc(linked, func(name string) bool { return strings.HasPrefix(name, "go.opentelemetry.io/") }); got != want {
			t.Errorf("%s links OpenTelemetry: %t, want %t", pkg, got, want)
		}
	}
}

// linkedBy returns the given packages and everything that they import, directly or indirectly.
func linkedBy(codeImports map[string][]string, packages ...string) map[string]bool {
	linked := map[string]bool{}
	for queue := packages; len(queue) > 0; queue = queue[1:] {
		if next := queue[0]; !linked[next] {
			linked[next] = true
			queue = append(queue, codeImports[next]...)
		}
	}
	return linked
}
