package archtest

import (
	"fmt"
	"go/ast"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// This file keeps the documentation in sync with the tests. Every test that a page names must
// exist. In addition, test/faults/README.md has tables of the faults that VegaDB tolerates, and each
// row must name its tests and give a command that really runs them.

// faultCount is the number of faults in the tables in test/faults/README.md.
const faultCount = 34

var (
	testFunc = regexp.MustCompile(`^(Test|Fuzz)[A-Z0-9]`)
	testName = regexp.MustCompile("`((?:Test|Fuzz)[A-Z0-9]\\w*)`")
	faultRow = regexp.MustCompile(`^\| \*\*(\d+)\*\* `)
	// runTests matches a package and a -run pattern in the "command" column. For example, "node
	// `Torn`" stands for `go test -run Torn` in package node.
	runTests = regexp.MustCompile("(\\w+) `([^`]+)`")
	// packageDirs lists the exceptions to the rule that the "command" column names a package by the
	// last element of its directory, as in "node" for internal/node.
	packageDirs = map[string]string{"test": "test/faults"}
)

// moduleTests maps the name of each test and fuzz function to the packages that declare it.
func moduleTests(t *testing.T) map[string][]string {
	t.Helper()
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	packages := map[string][]string{}
	for _, f := range files {
		if !f.Test {
			continue
		}
		for _, declaration := range f.Syntax.Decls {
			fn, ok := declaration.(*ast.FuncDecl)
			if ok && fn.Recv == nil && testFunc.MatchString(fn.Name.Name) {
				packages[fn.Name.Name] = append(packages[fn.Name.Name], f.Package)
			}
		}
	}
	return packages
}

func TestPages_NameOnlyTestsThatExist(t *testing.T) {
	packages := moduleTests(t)
	pages, err := filepath.Glob(filepath.Join(root, "docs/*.md"))
	if err != nil {
		t.Fatal(err)
	}
	chapters, err := filepath.Glob(filepath.Join(root, "docs/design/*.md"))
	if err != nil {
		t.Fatal(err)
	}
	pages = append(pages, filepath.Join(root, "test/faults/README.md"))
	named := 0
	for _, page := range append(pages, chapters...) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range testName.FindAllStringSubmatch(string(text), -1) {
			if named++; packages[m[1]] == nil {
				t.Errorf("%s names %s, which does not exist", page, m[1])
			}
		}
	}
	if named < 50 {
		t.Errorf("the pages name only %d tests, want at least 50; the pattern is broken", named)
	}
}

func TestFaults_EachFaultHasTestsAndACommandThatRunsThem(t *testing.T) {
	page := filepath.Join(root, "test/faults/README.md")
	text, err := os.ReadFile(page)
	if err != nil {
		t.Fatal(err)
	}
	for _, problem := range faultProblems(string(text), moduleTests(t)) {
		t.Errorf("problem in the fault table in %s: %s", page, problem)
	}
}

// The test builds a valid table, and then replaces row 7 with one broken variant after another.
func TestFaults_MissingOrUntestedFaultIsReported(t *testing.T) {
	packages := map[string][]string{"TestTorn": {"internal/node"}, "TestLost": {"test/faults"}}
	// In the valid table, node `Torn` selects TestTorn, and test `Lo\|st` selects TestLost. The
	// second pattern checks that an escaped pipe is not taken for a column separator.
	var rows strings.Builder
	rows.WriteString("| fault | guarantee | test | command |\n| --- | --- | --- | --- |\n")
	for i := range faultCount {
		fmt.Fprintf(&rows, "| **%d** a fault | holds | `TestTorn`, `TestLost` | node `Torn`, test `Lo\\|st` |\n", i+1)
	}
	valid := rows.String()
	if problems := faultProblems(valid, packages); len(problems) > 0 {
		t.Fatalf("faultProblems(valid table) = %v, want none", problems)
	}
	const row = "| **7** a fault | holds | `TestTorn`, `TestLost` | node `Torn`, test `Lo\\|st` |"
	const tests = "`TestTorn`, `TestLost`"
	for name, replacement := range map[string]string{
		"missing":           "",
		"twice":             row + "\n" + row,
		"out of order":      strings.Replace(row, "**7**", "**9**", 1),
		"without a test":    strings.Replace(row, tests, "", 1),
		"test not selected": strings.Replace(row, "`Torn`", "`Lost`", 1),
		"wrong package":     strings.Replace(row, "node `Torn`", "wal `Torn`", 1),
		"invalid pattern":   strings.Replace(row, "`Torn`", "`(Torn`", 1),
		"missing column":    strings.Replace(row, " holds |", "", 1),
	} {
		// TrimLeft avoids leaving a blank line, which would end the table, when the row is removed.
		changed := strings.Replace(valid, row+"\n", strings.TrimLeft(replacement+"\n", "\n"), 1)
		if problems := faultProblems(changed, packages); len(problems) == 0 {
			t.Errorf("%s: faultProblems found nothing, want a problem", name)
		}
	}
}

// faultProblems returns the problems in the fault tables of test/faults/README.md. Each row has four
// columns: the fault, the guarantee, the tests, and the command that runs them. A fault may span
// several rows, and its first row carries its number.
func faultProblems(page string, packages map[string][]string) (problems []string) {
	next := 1
	inTable := false
	for line := range strings.Lines(page) {
		if strings.HasPrefix(line, "| fault | guarantee | test | command |") {
			inTable = true
			continue
		}
		if inTable = inTable && strings.HasPrefix(line, "|"); !inTable || strings.HasPrefix(line, "| ---") {
			continue
		}
		// Hide escaped pipes while splitting. Four columns yield six cells, because the line begins
		// and ends with a pipe.
		cells := strings.Split(strings.ReplaceAll(strings.TrimSpace(line), `\|`, "\x00"), "|")
		if len(cells) != 6 {
			problems = append(problems, "row does not have four columns: "+line)
			continue
		}
		if m := faultRow.FindStringSubmatch(line); m != nil {
			if m[1] != fmt.Sprint(next) {
				problems = append(problems, fmt.Sprintf("found fault %s, want fault %d", m[1], next))
			}
			next++
		}
		row := strings.TrimSpace(cells[1] + ":" + cells[2])
		names := testName.FindAllStringSubmatch(cells[3], -1)
		if len(names) == 0 {
			problems = append(problems, row+": no test")
		}
		commands := runTests.FindAllStringSubmatch(strings.ReplaceAll(cells[4], "\x00", "|"), -1)
		for _, m := range names {
			if !slices.ContainsFunc(commands,
				func(c []string) bool { return selectsTest(c[1], c[2], m[1], packages) }) {
				problems = append(problems, fmt.Sprintf("%s: no command runs %s", row, m[1]))
			}
		}
	}
	if next != faultCount+1 {
		problems = append(problems, fmt.Sprintf("found %d faults, want %d", next-1, faultCount))
	}
	return problems
}

// selectsTest reports whether `go test -run pattern` selects test when run in the package with the
// short name pkg.
func selectsTest(pkg, pattern, test string, packages map[string][]string) bool {
	isPackage := func(dir string) bool { return strings.Contains(dir, "/") && path.Base(dir) == pkg }
	if d, ok := packageDirs[pkg]; ok {
		isPackage = func(dir string) bool { return dir == d }
	}
	re, err := regexp.Compile(pattern)
	return err == nil && re.MatchString(test) && slices.ContainsFunc(packages[test], isPackage)
}
