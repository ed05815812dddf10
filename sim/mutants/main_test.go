package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/mutant"
)

func TestCatalogue_EveryMutantHasATestThatIsThere(t *testing.T) {
	var bugs []mutant.Bug
	for _, e := range catalogue {
		bugs = append(bugs, e.bug)
		if !hasTest(t, "../../internal/"+e.pkg, e.test) {
			t.Errorf("%v: internal/%s has no %s", e.bug, e.pkg, e.test)
		}
	}
	if !slices.Equal(bugs, mutant.All()) {
		t.Errorf("the catalogue has %v, there are %v", bugs, mutant.All())
	}
}

func hasTest(t *testing.T, dir, test string) bool {
	t.Helper()
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		if !strings.HasSuffix(file.Name(), "_test.go") {
			continue
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), dir+"/"+file.Name(), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range parsed.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Name.Name == test {
				return true
			}
		}
	}
	return false
}

func TestTable_KeepsTheRowsOfMutantsThatWereNotTried(t *testing.T) {
	rows := []row{{entry: catalogue[0], clusters: search{tried: 12, caught: true}, groups: search{tried: 7}, byTest: true}}
	kept := "| " + catalogue[1].bug.String() + " | as it was |\n"
	table := kept + "| " + catalogue[0].bug.String() + " | outdated |\n| no-such-mutant | outdated |\n"
	got, err := updateTable("before\n"+tableFrom+"\n"+table+tableTo+"\nafter\n", rows)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(got, "outdated") || !strings.HasPrefix(got, "before\n"+tableFrom+"\n| mutant |") ||
		!strings.HasSuffix(got, "| 12 | not in 7 | raftgroup `"+catalogue[0].test+"` | 0.0 |\n"+kept+tableTo+"\nafter\n") {
		t.Error(got)
	}
	if _, err := updateTable("no lines", nil); err == nil {
		t.Error("a page without the lines is taken")
	}
}

func TestTable_ShowsThatEachMutantWasCaughtByItsTest(t *testing.T) {
	text, err := os.ReadFile("../../" + page)
	if err != nil {
		t.Fatal(err)
	}
	lines := linesByMutant(string(text))
	for _, e := range catalogue {
		if !strings.Contains(lines[e.bug.String()], "`"+e.test+"`") {
			t.Errorf(`%s does not show that %s catches %v: make mutants ARGS="-only %[3]v -update-docs"`, page, e.test, e.bug)
		}
	}
}

func TestSeeds_OfHistoriesAreCountedFromZero(t *testing.T) {
	if n, err := lastSeed([]byte("=== RUN\nseed 0\nseed 1\n--- FAIL\n    seed 1: broken\n")); n != 2 || err != nil {
		t.Errorf("%d, %v", n, err)
	}
	if _, err := lastSeed([]byte("nothing")); err == nil {
		t.Error("output without seeds is taken")
	}
}
