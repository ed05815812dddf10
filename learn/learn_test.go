//go:build integration || long

// These tests check the course as a whole: its imports and its pages. In the course, a student
// builds a small distributed store in numbered steps. Each step is a directory, such as
// 01-protocol, whose README.md is the step's page.
package learn

import (
	"bufio"
	"fmt"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prakashpandey/vegadb/internal/testkit/sources"
	"github.com/prakashpandey/vegadb/internal/testkit/testports"
)

const module = "github.com/prakashpandey/vegadb/"

func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// steps returns the directories of the steps, in order.
func steps(t *testing.T) []string {
	dirs, err := filepath.Glob("[01][0-9]-*")
	if err != nil || len(dirs) < 10 {
		t.Fatalf("found step directories %v (error: %v), want at least 10", dirs, err)
	}
	return dirs
}

// goFiles returns the non-test Go files in dir and its subdirectories.
func goFiles(t *testing.T, dir string) (paths []string) {
	err := filepath.WalkDir(dir, func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
			paths = append(paths, path)
		}
		return err
	})
	if err != nil || len(paths) == 0 {
		t.Fatalf("%s: found Go files %v (error: %v), want at least one", dir, paths, err)
	}
	return paths
}

// A step must not import a later step, and steps 1 to 4 may import only the standard library and
// the course itself.
func TestSteps_BuildOnEarlierOnesAndAtFirstOnlyOnTheStandardLibrary(t *testing.T) {
	for i, step := range steps(t) {
		for _, path := range goFiles(t, step) {
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ImportsOnly)
			if err != nil {
				t.Fatal(err)
			}
			for _, spec := range file.Imports {
				imported := strings.Trim(spec.Path.Value, `"`)
				host, _, _ := strings.Cut(imported, "/")
				if other, ok := strings.CutPrefix(imported, module+"learn/"); ok {
					// Step directories start with a two-digit number, so they compare correctly as
					// strings.
					if isStep := other[0] <= '9'; isStep && other[:2] > step[:2] {
						t.Errorf("%s imports %s, which belongs to a later step", path, other)
					}
				} else if i < 4 && strings.Contains(host, ".") {
					t.Errorf("%s imports %s, which is not in the standard library", path, imported)
				}
			}
		}
	}
}

// blocks returns the contents of a page's code blocks in one language.
func blocks(t *testing.T, step, language string) (contents []string) {
	block := regexp.MustCompile("(?ms)^```" + language + "\n(.*?)^```$")
	for _, match := range block.FindAllStringSubmatch(read(t, filepath.Join(step, "README.md")), -1) {
		contents = append(contents, match[1])
	}
	return contents
}

// Every code excerpt on a page must appear verbatim in a single file of the course. A line that
// contains only "..." matches any number of lines.
func TestPages_QuoteTheSource(t *testing.T) {
	// gap matches a "..." line after regexp.QuoteMeta has escaped its dots.
	gap := regexp.MustCompile(`(?m)^\t*\\\.\\\.\\\.\n`)
	for i, step := range steps(t) {
		excerpts := blocks(t, step, "go")
		if i < 9 && len(excerpts) < 2 {
			t.Errorf("%s has %d code excerpts, want at least 2", step, len(excerpts))
		}
		for _, excerpt := range excerpts {
			pattern := regexp.MustCompile("(?m)^" + gap.ReplaceAllString(regexp.QuoteMeta(excerpt), `(.*\n)*?`))
			found := false
			for _, path := range goFiles(t, ".") {
				found = found || pattern.MatchString(read(t, path))
			}
			if !found {
				t.Errorf("%s/README.md quotes code that is not in the course:\n%s", step, excerpt)
			}
		}
	}
}

// Every identifier that a page mentions in backquotes must occur somewhere in the course's source.
func TestPages_NameOnlyCodeThatExists(t *testing.T) {
	var code strings.Builder
	for _, path := range goFiles(t, ".") {
		code.WriteString(read(t, path))
	}
	name := regexp.MustCompile("`([a-zA-Z]\\w*(?:\\.\\w+)+|[a-zA-Z]*[a-z][A-Z]\\w*)[`(]") // a.b or camelCase
	for _, step := range steps(t) {
		for _, match := range name.FindAllStringSubmatch(read(t, filepath.Join(step, "README.md")), -1) {
			if !strings.Contains(code.String(), match[1]) {
				t.Errorf("%s/README.md names %s, which is not in the code", step, match[1])
			}
		}
	}
}

// This test runs the commands in each page's "console" blocks, and compares their output with the
// page. A command that prints "listening on" keeps running until a "^C" line or the end of the
// page.
//
// Output that varies between runs belongs in a "text" block instead. This applies to all of step 9,
// which kill_test.go covers.
func TestPages_ShowTheRealOutput(t *testing.T) {
	if err := sources.Track(".", "./..."); err != nil {
		t.Fatal(err)
	}
	bin := t.TempDir()
	build := exec.Command("go", "build", "-o", bin)
	repeatable := append(steps(t)[:8], "14-gossip", "18-shards", "19-transactions")
	for _, step := range repeatable {
		build.Args = append(build.Args, "./"+step)
	}
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the steps failed: %v\n%s", err, output)
	}
	for _, step := range repeatable {
		t.Run(step, func(t *testing.T) {
			// Rewrite the page's commands to use the prebuilt binaries, and a free port instead of 7101.
			// Steps 3 to 5 use that port by default, so they need an explicit -addr. Treat "^C" as
			// a command of its own.
			port := fmt.Sprint(testports.Take(t, 1))
			text := strings.Join(blocks(t, step, "console"), "")
			text = regexp.MustCompile(`go run \./learn/0[345]-\w+`).ReplaceAllString(text, "$0 -addr 127.0.0.1:7101")
			text = strings.NewReplacer("go run ./learn", "exec "+bin, "7101", port, "^C\n", "$ ^C\n").Replace(text)
			commands := regexp.MustCompile(`(?m)^\$ `).Split(text, -1)[1:]
			if len(commands) == 0 {
				t.Fatal("the page has no commands in console blocks")
			}
			dir := t.TempDir()
			stopServer := func() {}
			for _, command := range commands {
				// The first line is the command, and the rest is its expected output.
				command, want, _ := strings.Cut(command, "\n")
				if command == "^C" {
					stopServer()
					continue
				}
				got, stop := run(t, dir, command)
				if got != want {
					t.Fatalf("%s printed:\n%sbut the page shows:\n%s", command, got, want)
				}
				if strings.Contains(got, "listening on") {
					stopServer = stop
				}
			}
		})
	}
}

// run starts a command and returns its output, once the command has exited or printed "listening
// on". Calling stop kills the command.
func run(t *testing.T, dir, command string) (output string, stop func()) {
	cmd := exec.Command("bash", "-c", command)
	cmd.Dir = dir
	pipe, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	stop = func() {
		cmd.Process.Kill()
		cmd.Wait()
	}
	t.Cleanup(stop)
	defer time.AfterFunc(5*time.Minute, func() { cmd.Process.Kill() }).Stop()
	for lines := bufio.NewScanner(pipe); !strings.Contains(output, "listening on") && lines.Scan(); {
		output += lines.Text() + "\n"
	}
	return output, stop
}
