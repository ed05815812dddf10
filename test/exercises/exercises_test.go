//go:build exercises

package exercises

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

const root = "../.."

// change replaces a text that its file has exactly once.
type change struct{ from, to string }

// changes are the exercises of the tour, by the function that their row names.
var changes = map[string]change{
	"Log.syncSegment":      {"err = f.Sync()", "_ = f"},
	"Partition.Found":      {"return p.positions.of(version)", "return 0"},
	"Log.Safe":             {"return l.wal.WrittenPos() >= pos", "return true"},
	"Group.Prepare":        {"g.LogTime().SetTimestamp(entry, now)", "command.SetTimestamp(entry, now)"},
	"inputBuffer.keep":     {"b.buf = append(b.buf[:0], rest...)", "b.buf = rest"},
	"frontEnd.Consume":     {"if s.conn.Barrier {", "if false {"},
	"handleExec":           {"r.Checks = t.watched", ""},
	"batch.entries":        {"c.Check([]byte(k.key), k.version)", ""},
	"Transaction.Rollback": {"t.undo.Restore()", "t.undo.Keep()"},
}

var (
	// A row of the tour has the function, a link to its file, and tests with their packages.
	tourRow  = regexp.MustCompile("(?m)^\\| `([\\w.]+)` \\(\\[.*?\\]\\(\\.\\./(.*?)\\)\\):(.*)")
	tourTest = regexp.MustCompile("`(Test\\w+)` in `([\\w/]+)`")
	// A command of docs/learn has a variable, and the arguments of go with the name of a test.
	learnCommand = regexp.MustCompile("`(VEGADB_MUTANT=\\S+) go (test [^`]*-run (\\w+)[^`]*)`")
)

func TestTour_EachExerciseFailsItsTests(t *testing.T) {
	_, section, _ := strings.Cut(read(t, filepath.Join(root, "docs/tour.md")), "\n## Break it\n")
	rows := tourRow.FindAllStringSubmatch(section, -1)
	if printed := strings.Count(section, "\n| `"); len(rows) != printed || len(rows) != len(changes) {
		t.Fatalf("the tour has %d exercises, %d were understood, and there are %d changes",
			printed, len(rows), len(changes))
	}
	for _, row := range rows {
		function, file, tests := row[1], row[2], tourTest.FindAllStringSubmatch(row[3], -1)
		t.Run(function, func(t *testing.T) {
			c, known := changes[function]
			if !known || len(tests) == 0 {
				t.Fatal("the exercise has no change here, or names no test")
			}
			overlay := writeOverlay(t, file, c)
			for _, test := range tests {
				name, pkg := test[1], "./"+test[2]
				wantFailure(t, name, nil, "test", "-count=1", "-overlay", overlay, "-run", "^"+name+"$", pkg)
			}
		})
	}
}

func TestLearn_EachExerciseFailsItsTest(t *testing.T) {
	pages, _ := filepath.Glob(filepath.Join(root, "docs/learn/*.md")) // the pattern is valid
	var all string
	for _, page := range pages {
		all += read(t, page)
	}
	commands := learnCommand.FindAllStringSubmatch(all, -1)
	if printed := strings.Count(all, "VEGADB_MUTANT="); printed == 0 || len(commands) != printed {
		t.Fatalf("the pages have %d commands, and %d were understood", printed, len(commands))
	}
	for _, command := range commands {
		variable, args, name := command[1], strings.Fields(command[2]), command[3]
		t.Run(strings.TrimPrefix(variable, "VEGADB_MUTANT="), func(t *testing.T) {
			wantFailure(t, name, []string{variable}, args...)
		})
	}
}

// writeOverlay makes a changed copy of a file of the module, and returns the argument of -overlay.
func writeOverlay(t *testing.T, file string, c change) string {
	t.Helper()
	source := read(t, filepath.Join(root, file))
	if n := strings.Count(source, c.from); n != 1 {
		t.Fatalf("%s has %q %d times, want once", file, c.from, n)
	}
	dir := t.TempDir()
	changed, overlay := filepath.Join(dir, "changed.go"), filepath.Join(dir, "overlay.json")
	write(t, changed, strings.Replace(source, c.from, c.to, 1))
	text, err := json.Marshal(map[string]any{"Replace": map[string]string{file: changed}})
	if err != nil {
		t.Fatal(err)
	}
	write(t, overlay, string(text))
	return overlay
}

// wantFailure runs go in the module's root. The named test must report a failure: an error of the
// compiler, or a test that hangs, would teach the reader nothing.
func wantFailure(t *testing.T, name string, env []string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if !strings.Contains(string(out), "--- FAIL: "+name+" ") {
		t.Errorf("%s has not reported a failure (go: %v):\n%s", name, err, out)
		return
	}
	t.Logf("%.400s", out)
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
