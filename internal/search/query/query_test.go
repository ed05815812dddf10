package query

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/search/schema"
)

func testSchema(t testing.TB) *schema.Schema {
	s, err := schema.Parse(strings.Fields("SCHEMA t TEXT u TEXT g TAG INDEXMISSING n NUMERIC p GEO " +
		"v VECTOR HNSW 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2"))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// params holds the query parameters: $w is a tag with an escape, $x is a number, and $q is the INT8
// vector (1, 2).
var params = map[string]string{"w": `A\-b`, "x": "2.5", "q": "\x01\x02"}

// describe formats a tree in prefix notation, as in "(and x (not y))". A leaf is prefixed with its
// field name if it has exactly one field. Leaves are written as follows:
//
//	+run     stem
//	fo…      pattern, shown by its literal prefix
//	fox~2    fuzzy word, with its edit distance
//	[x y]    phrase
//	1..5     numeric range
//	x×2      clause with a weight
func describe(n *Node) string {
	text := map[Op]string{
		Nothing: "nothing", All: "*", And: "and", Or: "or", Not: "not", Optional: "optional", Missing: "missing",
		Term: n.Text, Stem: "+" + n.Text, Pattern: n.Text + "…", Fuzzy: fmt.Sprint(n.Text, "~", n.Edits),
		Phrase: fmt.Sprint(n.Words), Range: fmt.Sprint(n.Min, "..", n.Max),
	}[n.Op]
	switch n.Op {
	case Circle:
		text = fmt.Sprint("circle ", n.Area.Radius)
	case Near:
		text = fmt.Sprint("near ", n.Vector.Radius)
	}
	if len(n.Fields) == 1 && n.Op != Nothing {
		text = n.Fields[0].Name + ":" + text
	}
	for _, child := range n.Children {
		text += " " + describe(child)
	}
	if len(n.Children) > 0 {
		text = "(" + text + ")"
	}
	if n.Weight != 1 {
		text += fmt.Sprint("×", n.Weight)
	}
	return text
}

// trees lists queries with their expected trees, in the notation of describe. An empty dialect1
// means that the tree is the same in both dialects, and "error" means that parsing must fail.
// Children appear in evaluation order, which may differ from their order in the query.
var trees = []struct{ text, dialect2, dialect1 string }{
	{"", "nothing", ""},
	{" * ", "*", ""},
	{"The Fox, don't", "(and fox don t)", ""},
	{"x y | z", "(or z (and x y))", ""},
	{"(x) (y) | z", "(or z (and x y))", "(and x (or y z))"},
	{"-x y", "(and y (not x))", "(not (and x y))"},
	{"-x -y", "(and (not x) (not y))", ""},
	{"~x y", "(and y (optional x))", "(optional (and x y))"},
	{"@t:x y", "(and t:x y)", "(and t:x t:y)"},
	{"@t:x|y", "(or t:x y)", "(or t:x t:y)"},
	{"@t:'x y*'", "t:[x y]", "(and t:x t:y…)"},
	{`"lord of the rings"`, "[lord rings]", ""},
	// "a" is a stop word, so its clause is omitted.
	{"(@t:(a)) (@g:{x})", "g:x", ""},
	{"%%fox%% 3.14", "(and 3.14 fox~2)", ""},
	{`@g:{ New   York | a\-b | 2024-01-15 | fo* }`, "(or g:new york g:a-b g:2024-01-15 g:fo…)", ""},
	{"@n:[-inf, 5]", "n:-Inf..5", ""},
	{"@p:[2 48 1.5 km]", "p:circle 1500", ""},
	{"(x)=>{$weight: 2;} y", "(and x×2 y)", ""},
	{"@g:{$w} @n:[-$x $x]", "(and g:a-b n:-2.5..2.5)", "error"},
	{"@n!=5", "(not n:5..5)", "error"},
	{"-ismissing(@g)", "(not g:missing)", "error"},
	{"@v:[VECTOR_RANGE $x $q]", "v:near 2.5", "error"},
	// Dialect 1 ignores a tag clause on an unknown field.
	{"x (@unknown:{y})", "error", "x"},
	// g is not a TEXT field, so in dialect 1 the word is left with no fields to search.
	{"@g:x", "error", "x"},
}

func TestParse_FollowsTheRulesOfEachDialect(t *testing.T) {
	s := testSchema(t)
	for _, c := range trees {
		if c.dialect1 == "" {
			c.dialect1 = c.dialect2
		}
		for i, want := range []string{c.dialect1, c.dialect2} {
			got := "error"
			q, err := Parse(c.text, s, Options{Dialect: i + 1, Params: params, Verbatim: true})
			if err == nil {
				got = describe(q.Root)
			}
			if got != want {
				t.Errorf("dialect %d: Parse(%q) = %s, %v, want %s", i+1, c.text, got, err, want)
			}
		}
	}
}

func TestParse_AddsStemsAndReadsKNN(t *testing.T) {
	text := "(running @v:[VECTOR_RANGE 1 $q]=>{$yield_distance_as: d})=>[KNN 3 @v $q EF_RUNTIME 7]"
	q, err := Parse(text, testSchema(t), Options{Dialect: 2, Params: params})
	if err != nil {
		t.Fatal(err)
	}
	// Compare the tree, K, EF_RUNTIME and the distance names. The KNN distance has no AS, so it is
	// given the default name __v_score.
	got := fmt.Sprintf("%s %d %d %v", describe(q.Root), q.KNN.K, q.KNN.EFRuntime, q.Distances)
	if want := "(and (or running run +run) v:near 1) 3 7 [__v_score d]"; got != want {
		t.Errorf("Parse returned %s, want %s", got, want)
	}
}

func TestParse_CompilesWildcardsAndTheirEscapes(t *testing.T) {
	for _, c := range []struct{ pattern, accepted, rejected string }{
		{`a*c?`, "abbcé", "abbc"},
		{`a\*\?`, "a*?", "abc"},
		{`a\\*`, `a\bc`, "a*"},
		{`\a\.b.\`, "a.b.", "a.bc"},
	} {
		q, err := Parse("w'$p'", testSchema(t), Options{Dialect: 2, Params: map[string]string{"p": c.pattern}})
		if err != nil || !q.Root.Accepts(c.accepted) || q.Root.Accepts(c.rejected) {
			t.Errorf("pattern %s (parse error: %v): want it to accept %s and reject %s",
				c.pattern, err, c.accepted, c.rejected)
		}
	}
}

// invalidQueries lists queries that dialect 2 rejects, with the byte offset of the error and a
// substring of its message.
var invalidQueries = []struct {
	text   string
	offset int
	reason string
}{
	{"(fox", 4, "expected )"},
	{"fox |", 5, "expected a word"},
	{"fox: x", 3, "expected a word"},
	{"fox)", 3, "unexpected character"},
	{`x "fox`, 2, "the quote is not closed"},
	{"x @nope:y", 2, "Unknown field"},
	{"@t:{x}", 0, "Expected a TAG field"},
	{"@g:{a-b}", 5, "expected }"},
	{`@g:{""}`, 4, "INDEXEMPTY"},
	{"x @n:[5 1]", 2, "min > max"},
	{"@n:[1 2 3]", 0, "unexpected `3`"},
	{"@p:[2 48 1 yd]", 0, "one of the units"},
	{"x $nope", 2, "Parameter not found"},
	{"(x y)=>{$slop:1}", 8, "not supported by VegaDB"},
	// $x has three bytes, but a vector for v has two. In the next row, n is already the name of a
	// field.
	{"*=>[KNN 1 @v $x]", 3, "blob size"},
	{"*=>[KNN 1 @v $q AS n]", 3, "already exists"},
	{strings.Repeat("(", 1<<16), MaxDepth, "nested too deeply"},
	{strings.Repeat("-", 1<<16), MaxDepth, "nested too deeply"},
}

func TestParse_ErrorsIncludeTheOffset(t *testing.T) {
	s := testSchema(t)
	for _, c := range invalidQueries {
		_, err := Parse(c.text, s, Options{Dialect: 2, Params: params})
		start := fmt.Sprintf("Syntax error at offset %d ", c.offset)
		if err == nil || !strings.HasPrefix(err.Error(), start) || !strings.Contains(err.Error(), c.reason) {
			t.Errorf("Parse(%.30q) returned %v, want an error at offset %d that contains %q",
				c.text, err, c.offset, c.reason)
		}
	}
}

func TestParse_LimitsTheSizeOfTheTree(t *testing.T) {
	many := strings.Repeat("x ", MaxClauses+1)
	for _, text := range []string{many, `"` + many + `"`} {
		_, err := Parse(text, testSchema(t), Options{Verbatim: true})
		if err == nil || !strings.Contains(err.Error(), "too many clauses") {
			t.Errorf(`Parse(%.10q…) returned %v, want a "too many clauses" error`, text, err)
		}
	}
}

// The parameter is a third of MaxBytes, so it fits by itself, but not when it is used four times.
func TestParse_CountsEachUseOfAParameter(t *testing.T) {
	options := Options{Dialect: 2, Params: map[string]string{"big": strings.Repeat("\xff", MaxBytes/3)}}
	_, err := Parse("@v:[$big $big $big $big]", testSchema(t), options)
	if err == nil || !strings.Contains(err.Error(), "too long") {
		t.Errorf(`Parse returned %v, want a "too long" error`, err)
	}
}

func FuzzParse(f *testing.F) {
	for _, c := range trees {
		f.Add(c.text, 1)
		f.Add(c.text, 2)
	}
	for _, c := range invalidQueries {
		f.Add(c.text[:min(len(c.text), 200)], 2)
	}
	s := testSchema(f)
	f.Fuzz(func(t *testing.T, text string, dialect int) {
		q, err := Parse(text, s, Options{Dialect: dialect, Params: params})
		if err == nil {
			describe(q.Root) // panics if a node or a field is nil
		} else if !strings.HasPrefix(err.Error(), "Syntax error at offset ") {
			t.Errorf("Parse(%q) returned %q, want an error with an offset", text, err)
		}
	})
}
