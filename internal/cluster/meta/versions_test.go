package meta

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
)

func TestVersionOf_EachOpThatRelease010LacksHasAVersion(t *testing.T) {
	// The ops of release 0.1.0. Never change this list.
	first := strings.Fields(`drain forget join mark-down mark-up pause raise-version-offset remove report
		request-rebalance resume set-libraries set-replicas set-setting set-targets set-users
		split undrain update-member`)
	paths, _ := filepath.Glob("*.go")
	found := 0
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			method, ok := d.(*ast.FuncDecl)
			if !ok || method.Name.Name != "Type" || strings.HasSuffix(path, "_test.go") {
				continue
			}
			found++
			name, _ := strconv.Unquote(method.Body.List[0].(*ast.ReturnStmt).Results[0].(*ast.BasicLit).Value)
			if v := VersionOf(newOp(name)); slices.Contains(first, name) != (v == clusterversion.V1) {
				t.Errorf("the op %s has version %d: give each new op a method Needs", name, v)
			}
		}
	}
	if found < len(first) {
		t.Errorf("found %d ops, want at least %d", found, len(first))
	}
}
