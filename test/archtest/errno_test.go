package archtest

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
	"testing"
)

// Windows does not return the POSIX error numbers, so portable code must classify errors with
// package syserr. It may still use the numbers to construct errors.
func TestSystemErrors_AreClassifiedInOnePlace(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	comparison := regexp.MustCompile(`^(errors\.Is\(.*,|.* [=!]=) syscall\.E[A-Z]+\)?$`)
	forOnePlatform := regexp.MustCompile(`_(linux|darwin|unix|windows)\.go$`)
	for _, f := range files {
		if f.Test || forOnePlatform.MatchString(f.Path) || !slices.Contains(f.Imports, "syscall") {
			continue
		}
		ast.Inspect(f.Syntax, func(n ast.Node) bool {
			if e, ok := n.(ast.Expr); ok && comparison.MatchString(types.ExprString(e)) {
				t.Errorf("%s: %s does not work on Windows: use package syserr",
					f.Positions.Position(n.Pos()), types.ExprString(e))
				return false
			}
			return true
		})
	}
}
