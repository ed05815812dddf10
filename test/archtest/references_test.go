package archtest

import (
	"go/ast"
	"regexp"
	"strings"
	"testing"
)

// reference matches "see Name" in a comment, where Name is an exported identifier. It requires a
// second capital letter, so that ordinary words, as in "see Redis", do not match.
var reference = regexp.MustCompile(`\bsee ([A-Z][a-z]+[A-Z]\w*)\b`)

// TestComments_ReferToIdentifiersThatExist checks that every "see Name" in a comment refers to an
// identifier that is declared somewhere in the module.
func TestComments_ReferToIdentifiersThatExist(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	declared := map[string]bool{}
	type mention struct{ where, name string }
	var mentions []mention
	for _, f := range files {
		ast.Inspect(f.Syntax, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.FuncDecl:
				declared[n.Name.Name] = true
			case *ast.TypeSpec:
				declared[n.Name.Name] = true
			case *ast.ValueSpec:
				for _, name := range n.Names {
					declared[name.Name] = true
				}
			case *ast.Field:
				for _, name := range n.Names {
					declared[name.Name] = true
				}
			}
			return true
		})
		for _, group := range f.Syntax.Comments {
			text := strings.ReplaceAll(group.Text(), "\n", " ")
			for _, m := range reference.FindAllStringSubmatch(text, -1) {
				mentions = append(mentions, mention{f.Positions.Position(group.Pos()).String(), m[1]})
			}
		}
	}
	if len(mentions) < 10 {
		t.Errorf("found only %d references in comments, want at least 10; the pattern is broken", len(mentions))
	}
	for _, m := range mentions {
		if !declared[m.name] {
			t.Errorf(`%s: the comment says "see %s", but no such identifier exists`, m.where, m.name)
		}
	}
}
