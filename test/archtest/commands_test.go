package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// This file checks that production code never selects behavior by comparing a command's name or
// group with a string, as in spec.Name == "get". Such code should test the traits that the command
// declares in its command.Spec instead. The check has no type information, so it recognizes specs
// by naming conventions and by following assignments.

var (
	// specExpression matches the expressions that commonly refer to a *command.Spec.
	specExpression = regexp.MustCompile(`([sS]pec|Spec\(\)|\.Parent|\bsub|\.Sub\(.*\)|CheckedAs\(\))$`)
	specType       = regexp.MustCompile(`^\*(command\.)?Spec$`)
	comparingCall  = regexp.MustCompile(`\.(HasPrefix|HasSuffix|CutPrefix|CutSuffix|Contains|EqualFold|Index|Replace)$`)
)

// nameFinder tracks which variables in one declaration hold a command spec, and which hold a
// command's name or group.
type nameFinder struct{ specs, names map[string]bool }

func (f nameFinder) isSpec(e ast.Expr) bool {
	text := types.ExprString(e)
	return f.specs[text] || specExpression.MatchString(text)
}

// isName reports whether e evaluates to a command's name or group, possibly converted to upper or
// lower case.
func (f nameFinder) isName(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return f.names[e.Name]
	case *ast.SelectorExpr:
		return (e.Sel.Name == "Name" || e.Sel.Name == "Group") && f.isSpec(e.X)
	case *ast.CallExpr:
		called := types.ExprString(e.Fun)
		return strings.HasSuffix(called, ".FullName") || (strings.HasPrefix(called, "strings.To") && f.isName(e.Args[0]))
	}
	return false
}

func isStringLiteral(e ast.Expr) bool {
	literal, ok := e.(*ast.BasicLit)
	return ok && literal.Kind == token.STRING && literal.Value != `""`
}

// visit records the variables that n declares or assigns, and reports whether n compares a
// command's name or group.
func (f nameFinder) visit(n ast.Node) (compares bool) {
	switch n := n.(type) {
	case *ast.Field:
		for _, name := range n.Names {
			f.specs[name.Name] = specType.MatchString(types.ExprString(n.Type))
		}
	case *ast.AssignStmt:
		for i, value := range n.Rhs {
			variable := types.ExprString(n.Lhs[i])
			f.specs[variable] = f.isSpec(value)
			f.names[variable] = f.isName(value)
		}
	case *ast.SwitchStmt:
		// The init statement may assign the name that is switched on, so record it first.
		f.visit(n.Init)
		return f.isName(n.Tag)
	case *ast.BinaryExpr:
		operands := []ast.Expr{n.X, n.Y}
		// Concatenating a name with a string is allowed, because it selects no behavior.
		return n.Op != token.ADD && slices.ContainsFunc(operands, f.isName) &&
			slices.ContainsFunc(operands, isStringLiteral)
	case *ast.CallExpr:
		called := types.ExprString(n.Fun)
		// A call such as slices.Contains(names, spec.Name) counts even without a literal, because
		// the strings are in the slice.
		hasStrings := strings.HasPrefix(called, "slices.") || slices.ContainsFunc(n.Args, isStringLiteral)
		return comparingCall.MatchString(called) && hasStrings && slices.ContainsFunc(n.Args, f.isName)
	}
	return false
}

// nameComparisons returns the positions in file where a command's name or group is compared with a
// string.
func nameComparisons(file *ast.File) (found []token.Pos) {
	for _, declaration := range file.Decls {
		f := nameFinder{map[string]bool{}, map[string]bool{}}
		for n := range ast.Preorder(declaration) {
			if f.visit(n) {
				found = append(found, n.Pos())
			}
		}
	}
	return found
}

// The table maps a code fragment to the number of comparisons that the check must find in it. Each
// fragment becomes the body of a function in which s is a *command.Spec.
func TestCommands_RuleFindsEachKindOfComparison(t *testing.T) {
	for code, want := range map[string]int{
		`_ = s.Name == "get"`:                                        1,
		`_ = "search" != cmd.Spec.Group`:                             1,
		`switch name := x.FullName(); name {}`:                       1,
		`n := strings.ToUpper(s.Name); strings.HasPrefix(n, "EVAL")`: 1,
		`slices.Contains(names, r.FirstSpec().Parent.Name)`:          1,
		`_ = user.Name == "default"`:                                 0,
		`_ = "help " + s.Name`:                                       0,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func f(s *command.Spec) {"+code+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(nameComparisons(file)); got != want {
			t.Errorf("%s: found %d comparisons, want %d", code, got, want)
		}
	}
}
