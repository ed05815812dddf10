package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

// sourceFile is a parsed Go file, along with the facts about it that the architecture rules check.
type sourceFile struct {
	Path    string   // relative to the module root
	Package string   // directory relative to the module root, or "." for the root itself
	Test    bool     // whether the name ends in _test.go
	Imports []string // import paths as written
	OSCalls []string // names from package os that the file refers to

	Syntax    *ast.File
	Positions *token.FileSet
}

// readModule parses every Go file in the module at root. It skips nested modules, testdata and
// hidden directories.
func readModule(root string) (files []sourceFile, err error) {
	err = fs.WalkDir(os.DirFS(root), ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case d.IsDir() && skippedDir.MatchString(d.Name()):
			return fs.SkipDir
		case d.IsDir() && isModule(filepath.Join(root, name)) && !matches(goRedisModules, name):
			return fs.SkipDir
		case path.Ext(name) != ".go":
			return nil
		}
		f, err := readFile(root, name)
		files = append(files, f)
		return err
	})
	return files, err
}

// goRedisModules lists the test packages that are separate modules only because they import go-redis.
// They follow the same rules as the main module.
const goRedisModules = "test/container test/differential test/embedded test/operations"

// skippedDir matches the names of directories that the go command ignores.
var skippedDir = regexp.MustCompile(`^[._]|^testdata$`)

func isModule(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "go.mod"))
	return err == nil
}

// readFile parses the Go file name, which is relative to root, and collects its imports and its
// uses of package os.
func readFile(root, name string) (f sourceFile, err error) {
	f = sourceFile{Path: name, Package: path.Dir(name), Test: strings.HasSuffix(name, "_test.go")}
	f.Positions = token.NewFileSet()
	const mode = parser.ParseComments | parser.SkipObjectResolution
	f.Syntax, err = parser.ParseFile(f.Positions, filepath.Join(root, name), nil, mode)
	if err != nil {
		return f, err
	}
	for _, spec := range f.Syntax.Imports {
		f.Imports = append(f.Imports, strings.Trim(spec.Path.Value, `"`))
	}
	for n := range ast.Preorder(f.Syntax) {
		if sel, ok := n.(*ast.SelectorExpr); ok {
			if pkg, ok := sel.X.(*ast.Ident); ok && pkg.Name == "os" {
				f.OSCalls = append(f.OSCalls, sel.Sel.Name)
			}
		}
	}
	return f, nil
}
