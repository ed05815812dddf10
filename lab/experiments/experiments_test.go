package experiments

import (
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// root is the path to the module root.
const root = "../.."

// Every function, documentation page and mutant (a patch that enables a known bug) that an
// experiment refers to must exist.
func TestTexts_ReferOnlyToThingsThatExist(t *testing.T) {
	// contains reports whether any file that matches pattern contains text. With an empty text, it
	// only checks that such a file exists.
	contains := func(pattern, text string) bool {
		files, _ := filepath.Glob(filepath.Join(root, pattern))
		for _, name := range files {
			if b, err := os.ReadFile(name); err == nil && strings.Contains(string(b), text) {
				return true
			}
		}
		return false
	}
	for i, e := range All() {
		if e.Number != i+1 {
			t.Fatalf("experiment %d is at position %d in All()", e.Number, i+1)
		}
		for _, s := range e.Code {
			// Reduce "Type.Method" to "Method", and look for a function, method, type or field with
			// that name.
			name := s.Func[strings.LastIndex(s.Func, ".")+1:]
			if !contains(s.File, " "+name+"(") && !contains(s.File, ") "+name+"(") &&
				!contains(s.File, "type "+name+" ") && !contains(s.File, "\t"+name+" ") {
				t.Errorf("experiment %d: %s does not declare %s", e.Number, s.File, s.Func)
			}
		}
		for _, l := range e.Read {
			page, _, _ := strings.Cut(l.To, "#")
			if !strings.Contains(page, "://") && !contains(page, "") {
				t.Errorf("experiment %d: linked page %s does not exist", e.Number, page)
			}
		}
		for _, name := range e.Paper().Mutants {
			if !contains("sim/mutants/patches/"+name+".patch", "") {
				t.Errorf("experiment %d: mutant %s does not exist", e.Number, name)
			}
		}
	}
}

// Some rows of an experiment's table enable a bug or weaken a setting, and readers must not mistake
// them for VegaDB's default behavior. A row must therefore be tagged Unsafe exactly if it enables a
// bug, and a row tagged Product must use the default fsync policy. If the first row is not tagged
// Product, the experiment's Suppose text must explain the difference.
func TestTexts_SayWhereARunDiffersFromTheProduct(t *testing.T) {
	for _, e := range All() {
		if !slices.Contains(e.Options, e.Answer) {
			t.Errorf("experiment %d: answer %q is not among the options", e.Number, e.Answer)
		}
		if e.Tags != nil && (len(e.Tags) != len(e.Rows) || !slices.Contains(e.Tags, Product)) {
			t.Fatalf("experiment %d: tags = %q, want one per row, including Product", e.Number, e.Tags)
		}
		for row := range e.Rows {
			tag := Product
			o := e.Order(row, 0)
			if e.Tags != nil {
				tag = e.Tags[row]
			}
			if (o.Bug != "") != (tag == Unsafe) || (tag == Product && o.Fsync != "" && o.Fsync != "always") {
				t.Errorf("experiment %d: row %d is tagged %q, which does not match its bug %q and fsync policy %q",
					e.Number, row, tag, o.Bug, o.Fsync)
			}
			if row == 0 && tag != Product && !strings.HasPrefix(e.Suppose, "Suppose") {
				t.Errorf("experiment %d: the first row is tagged %q, but the Suppose text does not explain it",
					e.Number, tag)
			}
		}
	}
}

// Each experiment includes a recording of its first run, which the browser plays back. The pages in
// lab/lessons must describe that same run. Changing VegaDB does not break this test. Changing an
// experiment does, until you run `go -C test/browser run ./learn`.
func TestRecorded_AgreesWithTheExperimentsAndTheirPages(t *testing.T) {
	recorded := Recorded()
	for _, e := range All() {
		t.Run(e.Slug, func(t *testing.T) {
			r := recorded[e.Slug]
			// The recording must have been made from the current definition of cell (0, 0), and
			// must support that cell's finding.
			if !reflect.DeepEqual(r.Order, e.Order(0, 0)) {
				t.Fatal("the recording was made from a different order; run `go -C test/browser run ./learn`")
			}
			checkCell(t, e, 0, 0, run{r.Story, r.Order})
			// Rendering the page from the recording must reproduce the committed page.
			want, err := e.Page(r.Story)
			if err != nil {
				t.Fatal(err)
			}
			if page, err := os.ReadFile(filepath.Join(root, "lab/lessons", e.Slug+".md")); string(page) != want {
				t.Errorf("the page in lab/lessons is out of date (read error: %v); run `go -C "+
					"test/browser run ./learn`", err)
			}
		})
	}
}
