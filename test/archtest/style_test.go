package archtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// This file enforces the style rules that gofmt does not cover. In production code, lines must be
// short, an if statement must not assign to a field in its header, and an assignment may have at
// most two values on its right-hand side.

const (
	maxColumns = 120
	tabColumns = 4

	// strictDirs lists the directories in which no line may exceed maxColumns.
	strictDirs = "auth command/... engine/... learn/... request/... server/... types/..."

	// maxLongLines limits the total number of longer lines in all other directories. The allowance
	// is meant for table rows, diagrams and long strings.
	maxLongLines = 150
)

// styleReport lists the places in a file that break a rule, as "path:line: problem".
type styleReport struct{ longLines, packedStatements []string }

// checkStyle returns the style violations in text, which is the content of the Go file at path.
func checkStyle(t *testing.T, path, text string) (r styleReport) {
	t.Helper()
	for i, line := range strings.Split(text, "\n") {
		columns := utf8.RuneCountInString(line) + (tabColumns-1)*strings.Count(line, "\t")
		if columns > maxColumns && !strings.Contains(line, `" metric:"`) { // a struct tag cannot be wrapped
			r.longLines = append(r.longLines, fmt.Sprintf("%s:%d: %d columns", path, i+1, columns))
		}
	}
	fset := token.NewFileSet()
	parsed, err := parser.ParseFile(fset, path, text, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	report := func(n ast.Node, problem string) {
		line := fset.Position(n.Pos()).Line
		r.packedStatements = append(r.packedStatements, fmt.Sprintf("%s:%d: %s", path, line, problem))
	}
	ast.Inspect(parsed, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.IfStmt:
			if assignsField(n.Init) {
				report(n, "assign the field before the if")
			}
		case *ast.AssignStmt:
			if len(n.Rhs) > 2 {
				report(n, "assign at most two values in one statement")
			}
		}
		return true
	})
	return r
}

// assignsField reports whether s assigns to anything other than a plain variable.
func assignsField(s ast.Stmt) bool {
	isField := func(e ast.Expr) bool {
		_, isVariable := e.(*ast.Ident)
		return !isVariable
	}
	switch s := s.(type) {
	case *ast.AssignStmt:
		return slices.ContainsFunc(s.Lhs, isField)
	case *ast.IncDecStmt:
		return isField(s.X)
	}
	return false
}

func TestStyle_LinesAreShortAndStatementsHaveOneEffect(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	var longLines []string
	for _, f := range files {
		strict := matches(strictDirs, f.Package)
		if f.Test {
			continue
		}
		text, err := os.ReadFile(filepath.Join(root, f.Path))
		if err != nil {
			t.Fatal(err)
		}
		r := checkStyle(t, f.Path, string(text))
		problems := r.packedStatements
		if strict {
			problems = append(problems, r.longLines...)
		} else {
			longLines = append(longLines, r.longLines...)
		}
		for _, problem := range problems {
			t.Error(problem)
		}
	}
	if len(longLines) > maxLongLines {
		t.Errorf("%d lines exceed %d columns, want at most %d:\n%s",
			len(longLines), maxColumns, maxLongLines, strings.Join(longLines, "\n"))
	}
}

// The table maps a line of code to its expected number of violations. The two long comments check
// that width is measured in characters rather than bytes, and that a tab counts as four columns.
func TestStyle_FindsEachKindOfProblem(t *testing.T) {
	for code, want := range map[string]int{
		"if err := f(); err != nil {}": 0,
		"if err = f(); err != nil {}":  0,
		"a, b, c := f()":               0,
		"a, b = b, a":                  0,
		// The first comment is 3 + 117 = 120 columns wide, and the second 4 + 3 + 114 = 121.
		"// " + strings.Repeat("µ", 117):       0,
		"\t// " + strings.Repeat("x", 114):     1,
		"if s.n, err = f(); err != nil {}":     1,
		"if ok {} else if s.n++; s.n > max {}": 1,
		"a, b, c = 1, 2, 3":                    1,
	} {
		r := checkStyle(t, "x.go", "package x\nfunc _() {\n"+code+"\n}")
		if got := append(r.longLines, r.packedStatements...); len(got) != want {
			t.Errorf("checkStyle(%.40q) = %q, want %d problems", code, got, want)
		}
	}
}
