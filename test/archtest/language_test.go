package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// riddles are phrases that readers had to guess, with what to write instead. The rules are in CONTRIBUTING.md.
var riddles = []struct {
	phrase  *regexp.Regexp
	instead string
}{
	{riddle(`whoever|whomever`), "name the caller, the client or the node"},
	{riddle(`(asks?|asked|asking|waits?) for leave|(has|have|had|gives?|given) leave`), `write "ReadIndex round" or "lease"`},
	{riddle(`(has|have|had) to say`), "name the field, the reply or the error"},
	{riddle(`(takes?|took|taking) note of`), `write "records" or "stores"`},
	{riddle(`what (came|comes|has come|became|becomes|has become) of`), `write "the result of" or "the outcome of"`},
	{riddle(`lone node`), `write "single node"`},
	{riddle(`(has|have|had) company`), `write "belongs to a cluster with other nodes"`},
	{riddle(`(makes?|made|making) up for`), `write "replaces" or "restores"`},
	{riddle(`sees? to it`), `write "ensures"`},
}

func riddle(phrase string) *regexp.Regexp { return regexp.MustCompile(`\b(` + phrase + `)\b`) }

// TestLanguage_CommentsMessagesAndPagesAreNoRiddles looks for the phrases in comments, strings and pages. Tests and decisions,
// which are kept as they were written, are left out.
func TestLanguage_CommentsMessagesAndPagesAreNoRiddles(t *testing.T) {
	found := map[string][]string{}
	check := func(place, where, text string) {
		text = strings.ToLower(strings.Join(strings.Fields(text), " "))
		for _, r := range riddles {
			if hit := r.phrase.FindString(text); hit != "" {
				found[place] = append(found[place], where+": the phrase \""+hit+"\" is hard to understand: "+r.instead)
			}
		}
	}
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		if !f.Test {
			eachText(t, f.Path, func(where, text string) { check(f.Package, where, text) })
		}
	}
	for _, pattern := range []string{"README.md", "CONTRIBUTING.md", "docs/*.md"} {
		pages, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil || len(pages) == 0 {
			t.Fatalf("no page matches %s (%v)", pattern, err)
		}
		for _, page := range pages {
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			name, _ := filepath.Rel(root, page)
			check(filepath.ToSlash(name), name, string(text))
		}
	}
	for _, problems := range found {
		t.Error(strings.Join(problems, "\n"))
	}
}

// eachText calls fn with each group of comments and each string of a Go file.
func eachText(t *testing.T, name string, fn func(where, text string)) {
	fset := token.NewFileSet()
	parsed, err := parser.ParseFile(fset, filepath.Join(root, name), nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for _, group := range parsed.Comments {
		fn(fset.Position(group.Pos()).String(), group.Text())
	}
	ast.Inspect(parsed, func(n ast.Node) bool {
		if lit, ok := n.(*ast.BasicLit); ok && lit.Kind == token.STRING {
			fn(fset.Position(lit.Pos()).String(), lit.Value)
		}
		return true
	})
}
