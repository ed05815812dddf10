package meta

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/clusterversion"
)

// An op is a type of command in the replicated log of cluster metadata. newOps is the registry from
// which ops are decoded by name. NewerOps maps each op that the oldest supported release does not
// know to the cluster version that it requires. These tests keep both tables complete as ops are
// added.

// An older node halts on a command that it does not know, so every op added since release 0.6.0
// must declare its required cluster version in NewerOps.
func TestNewOps_OpsAddedAfterRelease060HaveAVersion(t *testing.T) {
	// These are the ops in release 0.6.0. Old logs may contain any of them, so none may ever be
	// removed.
	released := strings.Fields(`add-late-script add-script avoid drain edit-libraries edit-users flush-scripts
		forget join mark-down mark-up pause raise-databases raise-version-offset record-hashes remove
		replace-replica report request-rebalance resume set-excluded set-libraries set-replicas set-setting
		set-targets set-users split start-verification undrain update-member`)
	got := slices.Sorted(maps.Keys(newOps()))
	got = slices.DeleteFunc(got, func(name string) bool { return NewerOps[name] > clusterversion.Oldest })
	if !slices.Equal(got, released) {
		t.Errorf("the ops that NewerOps does not list are %v, want %v", got, released)
	}
}

// The test parses the package's source to find every type with an apply method. A type that is
// missing from newOps could not be decoded from the log.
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
			// Extract the name T from the method's receiver type, *T.
			if name := method.Recv.List[0].Type.(*ast.StarExpr).X.(*ast.Ident).Name; !listed[name] {
				t.Errorf("newOps() does not list %s, want every type that has an apply method", name)
			}
		}
	}
	if found != len(newOps()) {
		t.Errorf("found %d apply methods, want one for each of the %d names", found, len(newOps()))
	}
}
