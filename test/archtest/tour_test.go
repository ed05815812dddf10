package archtest

import (
	"go/ast"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// This file keeps the pages that explain the code (such as docs/tour.md, the design chapters and the
// lessons in lab/lessons) from going stale. The identifiers, files and mutants that they mention
// must exist.

// These patterns find references to code in backticks: Type.member, package.Name, Go file names and
// camel-case names. otherFile excludes the names of other kinds of files.
var (
	qualifiedName = regexp.MustCompile("`([A-Za-z]\\w*\\.[A-Za-z]\\w*)`")
	camelCaseName = regexp.MustCompile("`([A-Za-z]*[a-z][A-Z]\\w*)`")
	otherFile     = regexp.MustCompile(`\.(md|txt|json|rdb|js|sh|mod|html|wasm|conf|pgo)$`)
)

// mutantCommand matches the command that a reader runs to try out a mutant (a deliberately
// introduced bug). `make check-all` runs every mutant.
var mutantCommand = regexp.MustCompile(`go run \./sim/mutants/run -v ([\w-]+)`)

// foreignNames lists names that appear in the pages but come from the Raft paper, Redis, Lua, a
// library or another system.
const foreignNames = "currentTerm votedFor commitIndex lastApplied nextIndex matchIndex " +
	"CheckQuorum ReadOnlyLeaseBased redis.call math.random FT.CREATE FT.ALTER FT.HYBRID " +
	"f.Sync sync.Mutex sync.Pool syscall.AllThreadsSyscall memory.high MemAvailable " +
	"StateDirectory minDomains OrderedReady OnDelete NoSuchUpload InvalidPart"

func TestTour_NamesOnlyCodeThatExists(t *testing.T) {
	known := moduleNames(t)
	for name := range strings.FieldsSeq(foreignNames) {
		known[name] = true
	}
	pages, _ := filepath.Glob(filepath.Join(root, "lab/lessons/*.md")) // the pattern is valid
	chapters, _ := filepath.Glob(filepath.Join(root, "docs/design/*.md"))
	pages = append(pages, chapters...)
	for _, name := range []string{"tour.md", "architecture.md"} {
		pages = append(pages, filepath.Join(root, "docs", name))
	}
	checked := 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, pattern := range []*regexp.Regexp{qualifiedName, camelCaseName} {
			for _, match := range pattern.FindAllSubmatch(text, -1) {
				checked++
				if name := string(match[1]); !known[name] && !otherFile.MatchString(name) {
					t.Errorf("%s names %s, which is not in the code", page, name)
				}
			}
		}
	}
	if checked < 50 {
		t.Errorf("found only %d names, want at least 50; the patterns are broken", checked)
	}
}

func TestPages_NameOnlyMutantsThatExist(t *testing.T) {
	pages, _ := filepath.Glob(filepath.Join(root, "lab/lessons/*.md")) // the pattern is valid
	named := 0
	for _, page := range append(pages, filepath.Join(root, "docs/tour.md")) {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		for _, match := range mutantCommand.FindAllStringSubmatch(string(text), -1) {
			named++
			if _, err := os.Stat(filepath.Join(root, "sim/mutants/patches", match[1]+".patch")); err != nil {
				t.Errorf("%s names a mutant without a patch: %v", page, err)
			}
		}
	}
	if named < 10 {
		t.Errorf("found only %d commands, want at least 10; the pattern is broken", named)
	}
}

// moduleNames returns the set of names that a page may mention: the names of Go files and of
// declared identifiers, the latter both alone and qualified by their type or package, and the names
// used from the Raft library.
func moduleNames(t *testing.T) map[string]bool {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]bool{}
	for _, f := range files {
		names[filepath.Base(f.Path)] = true
		addNames(names, f.Syntax)
	}
	return names
}

// addNames adds the identifiers that file declares to names, both alone and qualified, along with
// the names that it uses from Raft packages.
func addNames(names map[string]bool, file *ast.File) {
	add := func(owner string, members ...*ast.Ident) {
		for _, member := range members {
			names[member.Name] = true
			names[owner+"."+member.Name] = true
		}
	}
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			add(ownerOf(file, node), node.Name)
		case *ast.ValueSpec:
			add(file.Name.Name, node.Names...)
		case *ast.SelectorExpr: // such as raft.MsgApp
			if pkg, ok := node.X.(*ast.Ident); ok && strings.HasPrefix(pkg.Name, "raft") {
				add(pkg.Name, node.Sel)
			}
		case *ast.TypeSpec:
			add(file.Name.Name, node.Name)
			ast.Inspect(node.Type, func(inner ast.Node) bool {
				if field, ok := inner.(*ast.Field); ok {
					add(node.Name.Name, field.Names...)
				}
				return true
			})
		}
		return true
	})
}

// ownerOf returns the receiver type name if f is a method, and the package name otherwise.
func ownerOf(file *ast.File, f *ast.FuncDecl) (name string) {
	if f.Recv == nil {
		return file.Name.Name
	}
	ast.Inspect(f.Recv.List[0].Type, func(node ast.Node) bool {
		if ident, ok := node.(*ast.Ident); ok && name == "" {
			name = ident.Name
		}
		return true
	})
	return name
}
