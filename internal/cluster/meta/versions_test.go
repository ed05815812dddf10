package meta

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
)

func TestVersionOf_EachOpThatRelease010LacksHasAVersion(t *testing.T) {
	// The ops of release 0.1.0. Never change this list.
	first := strings.Fields(`drain forget join mark-down mark-up pause raise-version-offset remove report
		request-rebalance resume set-libraries set-replicas set-setting set-targets set-users
		split undrain update-member`)
	ops := newOps()
	for name, op := range ops {
		if v := VersionOf(op); slices.Contains(first, name) != (v == clusterversion.V1) {
			t.Errorf("VersionOf(%s) = %d, want version 1 for the ops of 0.1.0 only", name, v)
		}
	}
	for _, name := range first {
		if ops[name] == nil {
			t.Errorf("newOps() lacks %s, want all ops of 0.1.0", name)
		}
	}
}

func TestNewOps_ListsEveryOp(t *testing.T) {
	listed := map[string]bool{}
	for _, op := range newOps() {
		listed[reflect.TypeOf(op).Elem().Name()] = true
	}
	paths, _ := filepath.Glob("*.go")
	found := 0
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			method, ok := d.(*ast.FuncDecl)
			if !ok || method.Name.Name != "apply" || strings.HasSuffix(path, "_test.go") {
				continue
			}
			found++
			if name := method.Recv.List[0].Type.(*ast.StarExpr).X.(*ast.Ident).Name; !listed[name] {
				t.Errorf("newOps() lacks %s, want every type with a method apply", name)
			}
		}
	}
	if found != len(newOps()) {
		t.Errorf("found %d methods apply, want one for each of the %d names", found, len(newOps()))
	}
}
