package archtest

import (
	"go/ast"
	"slices"
	"testing"
)

// A few functions of roaring 2.30.0 return incorrect results, so no code may use them.
func TestBitmaps_FaultyFunctionsAreNotUsed(t *testing.T) {
	const unserializable = "some of its results cannot be serialized"
	faulty := map[string]string{
		"AddOffset":   unserializable,
		"AddOffset64": unserializable,
		"Unset":       "it reports members as absent",
		"ParHeapOr":   "its result shares memory with its inputs",
	}
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	users := 0
	for _, f := range files {
		if !slices.Contains(f.Imports, "github.com/RoaringBitmap/roaring/v2") {
			continue
		}
		users++
		ast.Inspect(f.Syntax, func(n ast.Node) bool {
			if e, ok := n.(*ast.SelectorExpr); ok && faulty[e.Sel.Name] != "" {
				t.Errorf("%s: do not use %s: %s", f.Positions.Position(n.Pos()), e.Sel.Name, faulty[e.Sel.Name])
			}
			return true
		})
	}
	if users == 0 {
		t.Error("no file imports this version of roaring: update or delete this test")
	}
}
