//go:build integration || long

package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// unreachableTypes lists the client's types whose exported methods use internal types. They are
// allowed because no public declaration mentions them: they can be reached only through package
// changelog.
var unreachableTypes = []string{"historyReader"}

// Code outside the module cannot import internal packages, so it could not use a public declaration
// that mentions an internal type.
func TestClient_PublicAPIHasNoInternalTypes(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	checked := 0
	for _, f := range files {
		if f.Test || !(matches("client/...", f.Package) || path.Dir(f.Path) == ".") {
			continue
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, f.Path), nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		forbidden := slices.Clone(unreachableTypes)
		for _, imported := range f.Imports {
			if strings.Contains(imported, "/internal/") {
				forbidden = append(forbidden, path.Base(imported))
			}
		}
		visitPublicTypes(parsed, func(name string, typ ast.Node) {
			checked++
			if used := firstUse(typ, forbidden); used != "" {
				t.Errorf("%s: %s uses %s, want only public types: see nodeclient.Handle", f.Path, name, used)
			}
		})
	}
	// Guard against passing only because the walk missed the client's files.
	if checked < 100 {
		t.Errorf("checked %d declarations of the client, want at least 100", checked)
	}
}

// visitPublicTypes calls visit with the name and type of each exported function, method, type and
// variable in file.
func visitPublicTypes(file *ast.File, visit func(name string, typ ast.Node)) {
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncDecl:
			if n.Name.IsExported() && (n.Recv == nil || firstUse(n.Recv.List[0].Type, unreachableTypes) == "") {
				visit(n.Name.Name, n.Type)
			}
			return false
		case *ast.TypeSpec:
			// An alias such as vegadb.Settings gives an internal type a public name.
			_, namesOtherType := n.Type.(*ast.SelectorExpr)
			if n.Name.IsExported() && !(n.Assign.IsValid() && namesOtherType) {
				visit(n.Name.Name, n.Type)
			}
		case *ast.ValueSpec:
			if n.Names[0].IsExported() && n.Type != nil {
				visit(n.Names[0].Name, n.Type)
			}
		}
		return true
	})
}

// firstUse returns the first of names that typ mentions, ignoring unexported struct fields. It
// returns "" if typ mentions none of them.
func firstUse(typ ast.Node, names []string) (used string) {
	var visit func(n ast.Node) bool
	visit = func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.StructType:
			for _, field := range n.Fields.List {
				// A field without a name is embedded, and may promote exported members.
				if len(field.Names) == 0 || slices.ContainsFunc(field.Names, (*ast.Ident).IsExported) {
					ast.Inspect(field.Type, visit)
				}
			}
			return false
		case *ast.Field:
			// Inspect only the type, because a parameter may have the same name as a package.
			ast.Inspect(n.Type, visit)
			return false
		case *ast.Ident:
			if used == "" && slices.Contains(names, n.Name) {
				used = n.Name
			}
		}
		return true
	}
	ast.Inspect(typ, visit)
	return used
}
