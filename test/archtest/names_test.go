package archtest

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	testDeclaration     = regexp.MustCompile(`(?m)^func (Test\w*)\(\w+ \*testing\.T\)`)
	subjectAndGuarantee = regexp.MustCompile(`^Test[A-Z][A-Za-z0-9]*_[A-Z0-9][A-Za-z0-9]*$`)
	beginsWithArticle   = regexp.MustCompile(`^Test(A|An|The)[A-Z][a-z]`)
)

// wellNamed reports whether a test's name has the form Test<Subject>_<Guarantee>, with a subject
// that does not begin with an article.
func wellNamed(test string) bool {
	return subjectAndGuarantee.MatchString(test) && !beginsWithArticle.MatchString(test)
}

// Every test must be named for its subject and the guarantee that it checks, so that a -run pattern
// can select all tests of a subject. The test walks the directory tree itself, because the rule
// also applies to nested modules, such as bench.
func TestNames_BeginWithTheirSubject(t *testing.T) {
	seen := 0
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && path != root && (d.Name()[0] == '.' || d.Name() == "dist") {
			return filepath.SkipDir
		}
		if !strings.HasSuffix(path, "_test.go") {
			return nil
		}
		text, err := os.ReadFile(path)
		for _, m := range testDeclaration.FindAllStringSubmatch(string(text), -1) {
			seen++
			if !wellNamed(m[1]) {
				t.Errorf("%s: rename %s to Test<Subject>_<Guarantee>, such as TestBLPop_ServesClientsInOrder",
					path, m[1])
			}
		}
		return err
	})
	if err != nil || seen < 1000 {
		t.Fatalf("found %d tests (error: %v), want at least 1000", seen, err)
	}
}

func TestNames_RuleRejectsOtherForms(t *testing.T) {
	for name, want := range map[string]bool{
		"TestBLPop_ServesClients": true,
		// The subjects ACL and Any begin with "A" and "An", but must not be mistaken for articles.
		"TestACL_ChangesUsers":  true,
		"TestAny_IsALiveNode":   true,
		"TestClientsAreServed":  false,
		"TestAClient_IsServed":  false,
		"TestBLPop_":            false,
		"Test_ServesClients":    false,
		"TestBLPop_serves_them": false,
	} {
		if got := wellNamed(name); got != want {
			t.Errorf("wellNamed(%s) = %v, want %v", name, got, want)
		}
	}
}
