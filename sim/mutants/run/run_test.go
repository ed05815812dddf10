//go:build integration || long

package main

import (
	"flag"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/sim/mutants"
	"github.com/prakashpandey/vegadb/sim/world"
)

const root = "../../.."

// This test runs the trials on a tiny module with a single constant. A mutant must count as caught
// only if its patch compiles and turns a passing test into a failing one.
func TestTrial_CountsOnlyAFailureThatThePatchCauses(t *testing.T) {
	t.Chdir(t.TempDir())
	write := func(name, text string) {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const source = "package sum\nconst two = 2\n"
	write("go.mod", "module example\n")
	write("sum/sum.go", source)
	write("sum/sum_test.go", `package sum
import "testing"
func TestTwo_IsTwo(t *testing.T) { if two != 2 { t.Error("not two") } }
func TestTwo_IsBroken(t *testing.T) { t.Error("always") }
`)
	trials := newTrials(t.TempDir())
	// Each row lists the test named in the patch's header, the value that the patch assigns to the
	// constant two, and a substring of the expected error. Only the first mutant counts as caught,
	// so it expects no error.
	for _, c := range []struct{ test, value, want string }{
		{"TestTwo_IsTwo", "3", ""},
		// This patch does not change the value.
		{"TestTwo_IsTwo", "1 + 1", "passes with the patch"},
		// The identifier three is undefined.
		{"TestTwo_IsTwo", "three", "the build fails"},
		{"TestTwo_IsBroken", "3", "does not pass without the patch"},
		// Running a test that does not exist exits with status 0, but must not count as a pass.
		{"TestTwo_IsMissing", "3", "does not pass without the patch"},
	} {
		write(mutants.Dir+"/two.patch", "Two is wrong.\n\nTest: go test -run "+c.test+" ./sum\n\n"+
			"+++ b/sum/sum.go\n@@ -2,1 +2,1 @@\n-const two = 2\n+const two = "+c.value+"\n")
		chosen, err := choose([]string{"two"})
		if err != nil {
			t.Fatal(err)
		}
		output, err := trials.test(chosen[0])
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s with two = %s: got error %v, want %q; output:\n%s", c.test, c.value, err, c.want, output)
		}
	}
	// Patches are applied through an overlay, so the source file must be untouched.
	if text, err := os.ReadFile("sum/sum.go"); string(text) != source {
		t.Errorf("after the trials, the source file contains %q (error: %v), want it unchanged", text, err)
	}
}

func TestTable_MovesOneMutantAndKeepsTheOthers(t *testing.T) {
	const head = "before\n| searched on | first failing seed | mutants |\n| --- | --: | --- |\n"
	// Record that seed 12 found mutant b on a later date. Mutant b must leave the row that it
	// shares with c, and the rows must be sorted by newest date and then by seed (9 before 10).
	got, err := updateTable(head+"| 2026-01-01 | 10 | a |\n| 2026-01-01 | 9 | b, c |\n\nafter\n", "b", "2026-02-02 | 12")
	want := head + "| 2026-02-02 | 12 | b |\n| 2026-01-01 | 9 | c |\n| 2026-01-01 | 10 | a |\n\nafter\n"
	if got != want || err != nil {
		t.Errorf("updateTable() returned error %v and text:\n%s\nwant:\n%s", err, got, want)
	}
	if _, err := updateTable("no table", "b", "2026-02-02 | 12"); err == nil {
		t.Error("updateTable() succeeded for a page without a table, want an error")
	}
}

// The table in the documentation must list exactly the mutants that have a Simulator line, and the
// simulator must accept the flags on each such line.
func TestTable_ListsEveryMutantWithValidSimulatorFlags(t *testing.T) {
	t.Chdir(root)
	all, err := choose(nil)
	if err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(page)
	if err != nil || !table.Match(text) {
		t.Fatalf("cannot find the table of search results in %s (error: %v)", page, err)
	}
	var listed []string
	for _, cells := range row.FindAllStringSubmatch(table.FindStringSubmatch(string(text))[2], -1) {
		listed = append(listed, strings.Split(cells[2], ", ")...)
	}
	for _, m := range all {
		if m.Simulator == nil {
			continue
		}
		var c world.Config
		flags := flag.NewFlagSet(m.Name, flag.ContinueOnError)
		c.Bind(flags)
		if err := flags.Parse(m.Simulator); err != nil || c.Check() != nil {
			t.Errorf("%s has invalid simulator flags: parse error %v, validation error %v", m.Name, err, c.Check())
		}
		if !slices.Contains(listed, m.Name) {
			t.Errorf(`%s does not list %s; run: make mutants ARGS="-update-docs %[2]s"`, page, m.Name)
		}
		listed = slices.DeleteFunc(listed, func(name string) bool { return name == m.Name })
	}
	if len(listed) > 0 {
		t.Errorf("%s lists %v, but there are no patches with those names and a Simulator line", page, listed)
	}
}
