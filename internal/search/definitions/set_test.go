package definitions

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/prakashpandey/vegadb/internal/base/database"
	"github.com/prakashpandey/vegadb/internal/search/schema"
	"github.com/prakashpandey/vegadb/internal/testkit/property"
)

// change applies the command in line to the encoded definitions in value, and returns the new
// encoding. If the command fails, it returns value unchanged. Its permission check fails with the
// error "refused" for any index on the key prefix "secret:".
func change(editor *Editor, value []byte, line string) ([]byte, error) {
	args := strings.Fields(line)
	changed, err := editor.Change(value, args[0], args[1:], func(s *schema.Schema) error {
		if s.Prefixes[0] == "secret:" {
			return errors.New("refused")
		}
		return nil
	})
	if err != nil {
		return value, err
	}
	return changed, nil
}

// describe formats each index as "name[aliases] arguments".
func describe(set Set) string {
	var all []string
	for _, x := range set {
		all = append(all, fmt.Sprintf("%s%v %s", x.Name, x.Aliases, strings.Join(x.Args(), " ")))
	}
	return strings.Join(all, "; ")
}

// The steps run in order on one set of definitions, which initially contains an index that the
// client may not access. wantError is a substring of the expected error, or empty if the step must
// succeed.
func TestChange_MatchesRedis(t *testing.T) {
	var editor Editor
	hidden := *NewIndex("hidden", strings.Fields("PREFIX 1 secret: SCHEMA n TAG"))
	hidden.Aliases = []string{"h"}
	value := Set{hidden}.Encode()
	for _, step := range []struct{ line, wantError string }{
		// Create indexes a and b. Every other FT.CREATE fails. "refused" is the error from the
		// permission check in change.
		{"ft.create a SCHEMA n NUMERIC", ""},
		{"ft.create b SCHEMA t TEXT", ""},
		{"ft.create a SCHEMA other TEXT", "Index already exists"},
		{"ft.create c TEMPORARY 60 SCHEMA t TEXT", "not supported"},
		{"ft.create c INDEXALL SCHEMA t TEXT", "ENABLE, DISABLE"},
		{"ft.create c SCHEMA", "at least one field"},
		{"ft.create c PREFIX 1 secret: SCHEMA n TAG", "refused"},
		{"ft.create h SCHEMA n TAG", "Index already exists"}, // the alias of an inaccessible index
		// The arguments are the alias and then its index. These steps leave x pointing to b and y
		// pointing to a.
		{"ft.aliasadd x a", ""},
		{"ft.aliasadd x b", "Alias already exists"},
		{"ft.aliasadd y x", "name is an alias itself"},
		{"ft.aliasadd b a", "conflicts with an existing index"},
		{"ft.aliasupdate x b", ""},
		{"ft.aliasupdate y a", ""},
		{"ft.aliasupdate h a", "refused"},
		{"ft.aliasdel h", "refused"},
		{"ft.aliasadd z hidden", "refused"},
		// Add field g to b through its alias, so adding g again is a duplicate.
		{"ft.alter x SCHEMA ADD g TAG", ""},
		{"ft.alter b SCHEMA ADD g TAG", "Duplicate field"},
		{"ft.alter b SCHEMA ADD SORTABLE", "the type of field"},
		{"ft.alter b SKIPINITIALSCAN SCHEMA ADD h TAG", "not supported"},
		{"ft.alter c SCHEMA ADD g TAG", "Unknown index name: no such index (Index not found: c)"},
		// KEEPDOCS is an option of FT.DROP only.
		{"ft.dropindex a KEEPDOCS", "unknown argument"},
		{"ft.dropindex hidden", "refused"},
		// Dropping by alias removes both index a and its alias y.
		{"ft.drop y KEEPDOCS", ""},
		{"ft.dropindex a", "Unknown index name"},
		{"ft.aliasdel y", "Alias does not exist"},
	} {
		var err error
		value, err = change(&editor, value, step.line)
		if (err == nil) != (step.wantError == "") || !strings.Contains(fmt.Sprint(err), step.wantError) {
			t.Errorf("%s: got error %v, want %q", step.line, err, step.wantError)
		}
	}
	const want = "hidden[h] PREFIX 1 secret: SCHEMA n TAG; b[x] SCHEMA t TEXT g TAG"
	if set, _ := Decode(value); describe(set) != want {
		t.Errorf("final definitions = %s, want %s", describe(set), want)
	}
}

// Arguments are stored in the form that schema.Normalize returns. The option INDEXALL is removed,
// but the name of an option can still be a prefix or a field name. In a JSON index, a path such as
// $t is rewritten to $.t.
func TestChange_StoresBackwardCompatibleArguments(t *testing.T) {
	var editor Editor
	var value []byte
	for _, line := range []string{
		"ft.create h PREFIX 2 TEMPORARY 1 INDEXALL enable SCHEMA $t TEXT INDEXALL TAG",
		"ft.create j SCORE_FIELD $s ON JSON SCHEMA $t TEXT $u.v AS u TAG $[0] TAG",
		"ft.alter h SCHEMA ADD $n NUMERIC",
		"ft.alter j SCHEMA ADD $n NUMERIC",
	} {
		var err error
		if value, err = change(&editor, value, line); err != nil {
			t.Fatalf("%s failed: %v", line, err)
		}
	}
	const want = "h[] PREFIX 2 TEMPORARY 1 SCHEMA $t TEXT INDEXALL TAG $n NUMERIC; " +
		"j[] SCORE_FIELD $.s ON JSON SCHEMA $.t AS $t TEXT $.u.v AS u TAG $[0] TAG $.n AS $n NUMERIC"
	if set, _ := Decode(value); describe(set) != want {
		t.Errorf("stored definitions = %s, want %s", describe(set), want)
	}
}

// The expected value starts with database.DefinitionsMark. It is followed by the name "idx", two
// arguments ("SCHEMA" and "") and one alias ("al"). Each string is prefixed with its length, and
// each list with its count.
func TestEncode_FormatIsStable(t *testing.T) {
	const want = "\x00\xffVegaDB index definitions\x9d\x3c\xe1\x57\x01" + "\x03idx\x02\x06SCHEMA\x00\x01\x02al"
	x := NewIndex("idx", []string{"SCHEMA", ""})
	x.Aliases = []string{"al"}
	got := Set{*x}.Encode()
	if string(got) != want {
		t.Errorf("Encode() = %q, want %q", got, want)
	}
}

func TestChange_LimitsTheNumberOfIndexes(t *testing.T) {
	_, err := change(new(Editor), slices.Repeat(Set{*NewIndex("", nil)}, MaxIndexes).Encode(), "ft.create one SCHEMA t TEXT")
	if err == nil || !strings.Contains(err.Error(), "at most 1000 indexes") {
		t.Errorf("FT.CREATE in a full database returned %v, want an error about the limit", err)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte("\x03idx\x02\x06SCHEMA\x00\x01\x02al"))
	// This seed declares a huge argument count but contains no arguments.
	f.Add([]byte("\x03idx\xff\xff\xff\x7f"))
	f.Fuzz(func(t *testing.T, body []byte) {
		set, err := Decode(append([]byte(database.DefinitionsMark), body...))
		if err != nil {
			return
		}
		if again, err := Decode(set.Encode()); err != nil || describe(again) != describe(set) {
			t.Errorf("round trip of %s returned %s and error %v, want the same definitions",
				describe(set), describe(again), err)
		}
	})
}

func TestEditor_AllocationsDoNotGrowWithEarlierChanges(t *testing.T) {
	for _, format := range []string{
		"ft.create index%d PREFIX 1 doc: SCHEMA title TEXT price NUMERIC",
		"ft.alter first SCHEMA ADD $.field%d TAG",
	} {
		allocations := func(n int) float64 {
			return testing.AllocsPerRun(1, func() {
				var editor Editor
				value, err := change(&editor, nil, "ft.create first ON JSON SCHEMA $.a TAG")
				for i := 1; i < n && err == nil; i++ {
					value, err = change(&editor, value, fmt.Sprintf(format, i))
				}
				if err != nil {
					t.Fatal(err)
				}
			})
		}
		if few, many := allocations(100), allocations(1000); many > 11*few {
			t.Errorf("%q makes %v allocations in 100 runs and %v in 1,000, want linear growth", format, few, many)
		}
	}
}

// The names of some fields are also options, which would continue the preceding field.
func TestEditor_AltersAsIfItParsedTheWholeDefinition(t *testing.T) {
	words := rapid.SampledFrom(strings.Fields("a b c d e f SORTABLE NOINDEX NOSTEM WEIGHT TAG"))
	kinds := rapid.SampledFrom([]string{"TEXT", "TAG", "TEXT SORTABLE", "NUMERIC NOINDEX", "TAG NUMERIC"})
	property.Check(t, func(t *rapid.T) {
		var editor Editor
		definition := "SCHEMA first TEXT"
		value, _ := change(&editor, nil, "ft.create i "+definition)
		for range 8 {
			added := " " + words.Draw(t, "name") + " " + kinds.Draw(t, "kind")
			_, addedErr := schema.Parse(strings.Fields("SCHEMA" + added))
			_, wholeErr := schema.Parse(strings.Fields(definition + added))
			var err error
			value, err = change(&editor, value, "ft.alter i SCHEMA ADD"+added)
			if want := cmp.Or(addedErr, wholeErr); fmt.Sprint(err) != fmt.Sprint(want) {
				t.Fatalf("adding%s to %s returned %v, want %v", added, definition, err, want)
			}
			if err == nil {
				definition += added
			}
			if set, _ := Decode(value); describe(set) != "i[] "+definition {
				t.Fatalf("the stored definition is %s, want %s", describe(set), definition)
			}
		}
	})
}
