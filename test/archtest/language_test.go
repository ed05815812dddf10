package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"unicode"
)

// A phraseList maps phrases that readers had to guess, separated by commas, to what to write instead.
type phraseList map[string]string

// riddles must not be in comments, messages and pages. The rules are in CONTRIBUTING.md.
var riddles = phraseList{
	"whoever, whomever": "name the caller, the client or the node",
	"ask for leave, asks for leave, asked for leave, asking for leave, wait for leave, waits for leave, " +
		"has leave, have leave, had leave, give leave, gives leave, given leave": `write "ReadIndex round" or "lease"`,
	"has to say, have to say, had to say":                       "name the field, the reply or the error",
	"take note of, takes note of, took note of, taking note of": `write "records" or "stores"`,
	"what came of, what comes of, what has come of":             `write "the result of"`,
	"what became of, what becomes of, what has become of":       `write "the outcome of"`,
	"lone node":                              `write "single node"`,
	"has company, have company, had company": `write "belongs to a cluster with other nodes"`,
	"make up for, makes up for, made up for, making up for": `write "replaces" or "restores"`,
	"see to it, sees to it":                                 `write "ensures"`,
}

// privateWords stand for things that have a term in the field. They must not be anywhere, not even as a part
// of a name. Where a word also has an honest use, only its phrases are listed.
var privateWords = phraseList{
	"solo": `write "standalone"`,
	"patience, patient, patiently, impatient": `write "timeout"`,
	"stamp, stamps, stamped, stamping":        `write "timestamp"`,
	"settle, settles, settled, settling":      `write "flush", "release" or "converge"`,
	"wish, wishes":                            `write "lock request"`,
	"crossing, crossings":                     `write "cross-partition request"`,
	"doubt, doubts, doubted, doubtful":        `write "unknown outcome"`,
	"remark, remarks":                         `write "secondary event"`,
	"ticket, tickets":                         `write "placeholder version" or "waiter"`,
	"twin, twins, stranger, strangers":        "name the request, the node or the client",
	"strained":                                `write "under memory pressure"`,
	"witness, witnesses":                      `write "guard key" or "observer"`,
	"a permit, the permit, its permit, one permit, the permits, its permits": `write "read barrier"`,
	"image, images":                                                      `write "copy-on-write view" or "snapshot"`,
	"its home, each home, one home, homes":                               `write "bucket range"`,
	"a floor, its floor, group's floor, log's floor":                     `write "low watermark"`,
	"a flight, the flight, its flight, flights":                          `write "in-flight batch"`,
	"cluster is whole, cluster is not whole":                             `write "healthy"`,
	"node's history, partition's history, replica's history, no history": `write "change log"`,
	"places on the earth":                                                `write "geospatial"`,
}

// privateNames are plain English in a sentence, but say too little as a part of a name.
var privateNames = phraseList{
	"room":            "name the resource: free bytes, a budget, a capacity, a scratch buffer",
	"floor, floors":   `write "low watermark"`,
	"permit, permits": `write "read barrier" or "authorize"`,
	"gather":          `write "group commit"`,
	"fate, plague":    `write "faults"`,
}

// exempt removes honest uses of these words, and names that must stay because programs or files know them.
var exempt = strings.NewReplacer(
	"container image", "", "Redis image", "", "image: vegadb", "",
	"disk image", "", "image/svg", "", "SessionTickets", "",
	`"solo"`, "", "`crossings`", "", ".crossings", "", "WaitSettled", "",
)

// exemptNames are declared names with such a word, by package.
var exemptNames = map[string]string{
	"client":                "Gather maxGatherCalls",
	"internal/cluster/ring": "floor shareFloor", // of a fraction
	"sim/seeded/_runtime":   "seededGather",
}

// wordsOf returns the words of a text in lower case, each followed by a space. A name counts as its words,
// so "setStamp(now)" gives "set stamp now ".
func wordsOf(text string) string {
	var words strings.Builder
	previous := ' '
	for _, r := range exempt.Replace(text) + " " {
		if !unicode.IsLetter(r) && r != '|' {
			r = ' '
		}
		if unicode.IsUpper(r) && unicode.IsLower(previous) {
			words.WriteByte(' ')
		}
		if r != ' ' || previous != ' ' {
			words.WriteRune(unicode.ToLower(r))
		}
		previous = r
	}
	return words.String()
}

// phraseFinder has phrases with their advice, by their first word.
type phraseFinder map[string]map[string]string

func newPhraseFinder(lists ...phraseList) phraseFinder {
	finder := phraseFinder{}
	for _, list := range lists {
		for phrases, instead := range list {
			for phrase := range strings.SplitSeq(phrases, ",") {
				phrase = wordsOf(phrase)
				first, _, _ := strings.Cut(phrase, " ")
				if finder[first] == nil {
					finder[first] = map[string]string{}
				}
				finder[first][phrase] = instead
			}
		}
	}
	return finder
}

// check fails the test for each phrase in the texts.
func (f phraseFinder) check(t *testing.T, where string, texts ...string) {
	t.Helper()
	for rest := wordsOf(strings.Join(texts, " | ")); rest != ""; {
		word, after, _ := strings.Cut(rest, " ")
		for phrase, instead := range f[word] {
			if strings.HasPrefix(rest, phrase) {
				t.Errorf("%s: %q is hard to understand: %s", where, strings.TrimSpace(phrase), instead)
			}
		}
		rest = after
	}
}

// TestLanguage_CodeUsesTheFieldsWords looks at comments, strings, and the names of files and declarations.
// Tests are left out.
func TestLanguage_CodeUsesTheFieldsWords(t *testing.T) {
	files, err := moduleFiles()
	if err != nil {
		t.Fatal(err)
	}
	inTexts := newPhraseFinder(riddles, privateWords)
	inNames := newPhraseFinder(privateWords, privateNames)
	for _, f := range files {
		if f.Test {
			continue
		}
		fset := token.NewFileSet()
		parsed, err := parser.ParseFile(fset, filepath.Join(root, f.Path), nil,
			parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		texts, names := textsAndNames(parsed)
		inTexts.check(t, f.Path, append(texts, f.Path)...)
		for _, name := range strings.Fields(exemptNames[f.Package]) {
			delete(names, name)
		}
		inNames.check(t, f.Path, slices.Sorted(maps.Keys(names))...)
	}
}

// textsAndNames returns the comments and strings of a file, and its names. It leaves out the names after a dot,
// such as that of math.Floor, because they are declared elsewhere.
func textsAndNames(file *ast.File) (texts []string, names map[string]bool) {
	for _, group := range file.Comments {
		texts = append(texts, group.Text())
	}
	names = map[string]bool{}
	var visit func(n ast.Node) bool
	visit = func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.SelectorExpr:
			ast.Inspect(n.X, visit)
			return false
		case *ast.Field:
			n.Tag = nil // its keys are a format, and docs/metrics.md has its texts
		case *ast.Ident:
			names[n.Name] = true
		case *ast.BasicLit:
			if n.Kind == token.STRING {
				texts = append(texts, n.Value)
			}
		}
		return true
	}
	ast.Inspect(file, visit)
	return texts, names
}

// TestLanguage_PagesAndTheConsoleUseTheFieldsWords leaves out the decisions, which are kept as they were written.
func TestLanguage_PagesAndTheConsoleUseTheFieldsWords(t *testing.T) {
	patterns := []string{
		"README.md", "CONTRIBUTING.md", "CHANGELOG.md", "docs/*.md", "learn/*.md", "learn/*/*.md",
		"internal/server/console/page/*.js", "internal/server/console/page/*.html",
	}
	finder := newPhraseFinder(riddles, privateWords)
	testName := regexp.MustCompile(`Test[A-Z]\w+`)
	for _, pattern := range patterns {
		pages, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil || len(pages) == 0 {
			t.Fatalf("no page matches %s (%v)", pattern, err)
		}
		for _, page := range pages {
			text, err := os.ReadFile(page)
			if err != nil {
				t.Fatal(err)
			}
			finder.check(t, page, testName.ReplaceAllString(string(text), ""))
		}
	}
}

func TestLanguage_NamesAndLinesAreDividedIntoWords(t *testing.T) {
	for text, want := range map[string]string{
		"setStamp(now)":         "set stamp now ",
		"its\n\tfloor, or 0":    "its floor or ",
		"a container image":     "a ",
		"StampMs and timestamp": "stamp ms and timestamp ",
	} {
		if got := wordsOf(text); got != want {
			t.Errorf("wordsOf(%q) = %q, want %q", text, got, want)
		}
	}
}
