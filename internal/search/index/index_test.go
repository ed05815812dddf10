package index

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/base/varint"
	"github.com/prakashpandey/vegadb/internal/search/query"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// hash is a fake Document that maps the fields of a hash to their values.
type hash map[string]string

func (h hash) Values(path string, visit func(Value)) {
	if value, found := h[path]; found {
		visit(Value{Bytes: []byte(value)})
	}
}

func (hash) Fields(func(name, value []byte)) {}

// jsonPaths is a fake JSON document that maps each path to its matches.
type jsonPaths map[string][]Value

func (j jsonPaths) Values(path string, visit func(Value)) {
	for _, v := range j[path] {
		visit(v)
	}
}

func (jsonPaths) Fields(func(name, value []byte)) {}

// tester is implemented by both testing.TB and rapid.T.
type tester interface{ Fatalf(string, ...any) }

// newIndex returns an empty index for the given FT.CREATE arguments.
func newIndex(t tester, definition string) *Index {
	s, err := schema.Parse(strings.Fields(definition))
	if err != nil {
		t.Fatalf("schema.Parse(%s) failed: %v", definition, err)
	}
	return New(s)
}

// params defines the query parameter $origin as the INT8 vector (0, 0).
var params = map[string]string{"origin": "\x00\x00"}

func parseQuery(t tester, x *Index, text string) *query.Query {
	q, err := query.Parse(text, x.schema, query.Options{Dialect: 2, Params: params})
	if err != nil {
		t.Fatalf("query.Parse(%s) failed: %v", text, err)
	}
	return q
}

func match(t tester, x *Index, q *query.Query, scope *Scope) *Matches {
	m, err := x.Match(q, scope)
	if err != nil {
		t.Fatalf("Match failed: %v", err)
	}
	return m
}

// scoresOf runs q and returns the score of each matching key.
func scoresOf(t tester, x *Index, q *query.Query, scope *Scope) map[string]float64 {
	m := match(t, x, q, scope)
	scores, err := m.Scores()
	if err != nil {
		t.Fatalf("Scores failed: %v", err)
	}
	byKey := map[string]float64{}
	for i, doc := range m.Docs() {
		byKey[m.Key(doc)] = scores[i]
	}
	return byKey
}

// checkKeys checks that the query text matches exactly the keys in want, which are sorted and
// separated by spaces.
func checkKeys(t tester, x *Index, text, want string) {
	keys := slices.Sorted(maps.Keys(scoresOf(t, x, parseQuery(t, x, text), &Scope{})))
	if got := strings.Join(keys, " "); got != want {
		t.Fatalf("query %s matched %q, want %q", text, got, want)
	}
}

func TestStems_AreUpdatedWhenDocumentsChange(t *testing.T) {
	x := newIndex(t, "SCHEMA t TEXT code TEXT NOSTEM")
	// The arguments of Set are the key, its hash slot, the document and the available memory.
	x.Set("a", 0, hash{"t": "running"}, math.MaxInt64)
	x.Set("b", 0, hash{"t": "runs"}, math.MaxInt64)
	x.Set("c", 0, hash{"code": "running"}, math.MaxInt64)
	// The stem does not find c, whose field is NOSTEM. The quoted word matches literally in both
	// fields.
	checkKeys(t, x, "run", "a b")
	checkKeys(t, x, `"running"`, "a c")
	// Once a is replaced and b is deleted, the old stem must match nothing.
	x.Set("a", 0, hash{"t": "walking"}, math.MaxInt64)
	x.Delete("b")
	checkKeys(t, x, "run", "")
	checkKeys(t, x, "walked", "a")
}

// The document "unfit" is invalid because its NUMERIC field contains a string. A phrase must not
// match across array elements, and a null value does not count as missing.
func TestJSON_IndexesArraysAndOmitsInvalidDocuments(t *testing.T) {
	x := newIndex(t, "ON JSON SCHEMA $.t AS t TEXT $.g AS g TAG INDEXMISSING $.n AS n NUMERIC")
	array := []Value{{Array, nil}}
	x.Set("arrays", 0, jsonPaths{
		"$.t": array, "$.t[*]": {{String, []byte("red fox")}, {String, []byte("blue sky")}},
		"$.g": array, "$.g[*]": {{Bool, []byte("true")}, {Null, nil}, {String, []byte("a,b")}},
		"$.n": array, "$.n[*]": {{Number, []byte("1")}, {Number, []byte("7")}},
	}, math.MaxInt64)
	x.Set("null", 0, jsonPaths{"$.g": {{Null, nil}}}, math.MaxInt64)
	x.Set("absent", 0, jsonPaths{}, math.MaxInt64)
	x.Set("unfit", 1, jsonPaths{"$.t": {{String, []byte("fox")}}, "$.n": {{String, []byte("5")}}}, math.MaxInt64)
	for text, want := range map[string]string{
		// Each query maps to the keys that it must match. A JSON tag is not split at commas by
		// default, so "a,b" is a single tag.
		"fox": "arrays", `"fox blue"`: "", "@g:{true} @g:{a,b}": "arrays", "@g:{a}": "",
		"@n:[6 8]": "arrays", "@n:[2 6]": "", "ismissing(@g)": "absent",
	} {
		checkKeys(t, x, text, want)
	}
	summary := x.Summary(nil)
	if summary.Documents != 3 || summary.Failures != 1 || summary.LastErrorKey != "unfit" {
		t.Errorf("Summary() = %+v, want 3 documents and 1 failure", summary)
	}
	var decoded Summary
	decoded.Merge(&varint.Reader{Unread: summary.Append(nil)})
	if decoded != summary {
		t.Errorf("round trip of the summary returned %+v, want %+v", decoded, summary)
	}
	// The invalid document is in slot 1, so a summary of slot 0 must not count it.
	if got := x.Summary(func(slot int) bool { return slot == 0 }); got.Failures != 0 {
		t.Errorf("slot 0 has %d failures, want none", got.Failures)
	}
}

// Document i has the vector (i, 0), so its squared distance from the origin is i*i. The scope
// excludes document 1, and only half of the vectors are linked into the graph. Each expected value
// maps keys to distances.
func TestKNN_ChoosesAmongTheMatchesInTheScope(t *testing.T) {
	x := newIndex(t, "SCHEMA g TAG v VECTOR HNSW 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2")
	hashes := map[string]hash{}
	for i := range 10 {
		key := strconv.Itoa(i)
		hashes[key] = hash{"g": strconv.Itoa(i % 2), "v": string([]byte{byte(i), 0})}
		x.Set(key, i, hashes[key], math.MaxInt64)
	}
	x.Maintain(5)
	scope := &Scope{
		Slots: func(slot int) bool { return slot != 1 },
		Load:  func(key string, use func(Document)) { use(hashes[key]) },
	}
	for text, want := range map[string]string{
		"@g:{1}=>[KNN 2 @v $origin AS d]":                             "map[3:9 5:25]",
		"@g:{0} @v:[VECTOR_RANGE 16 $origin]=>{$yield_distance_as:d}": "map[0:0 2:4 4:16]",
	} {
		m := match(t, x, parseQuery(t, x, text), scope)
		distances := map[string]float64{}
		for _, doc := range m.Docs() {
			distances[m.Key(doc)], _ = m.Distance("d", doc)
		}
		if got := fmt.Sprint(distances); got != want {
			t.Errorf("query %s returned distances %s, want %s", text, got, want)
		}
	}
}

const corpusSchema = "SCHEMA text TEXT name TAG section TAG SORTABLE size NUMERIC"

// corpus returns n documents of ten words each, with word frequencies that follow Zipf's law.
func corpus(n int) []hash {
	random := rand.New(rand.NewPCG(1, 2))
	zipf := rand.NewZipf(random, 1.1, 5, 50_000)
	hashes := make([]hash, n)
	for i := range hashes {
		var text []string
		for range 10 {
			text = append(text, corpusWord(zipf.Uint64()))
		}
		hashes[i] = hash{
			"text": strings.Join(text, " "), "name": "name" + strconv.Itoa(i),
			"section": "s" + strconv.Itoa(i%20), "size": strconv.Itoa(random.IntN(1000)),
		}
	}
	return hashes
}

// corpusWord returns a deterministic seven-letter word for a frequency rank. Lower ranks are more
// common in the corpus.
func corpusWord(rank uint64) string {
	var word []byte
	// Multiplying by 2^64 divided by the golden ratio scrambles the rank, so that adjacent ranks
	// yield unrelated words.
	for bits := (rank + 1) * 0x9E3779B97F4A7C15; len(word) < 7; bits /= 26 {
		word = append(word, 'a'+byte(bits%26))
	}
	return string(word)
}

func indexOf(t tester, hashes []hash) *Index {
	x := newIndex(t, corpusSchema)
	for i, h := range hashes {
		x.Set("key:"+strconv.Itoa(i), i%64, h, math.MaxInt64)
	}
	return x
}

var corpusQueries = map[string]string{
	"tag":    "@name:{name77}",
	"rare":   corpusWord(700),
	"common": corpusWord(5),
	"both":   corpusWord(3) + " " + corpusWord(5),
	"phrase": `"` + corpusWord(3) + " " + corpusWord(5) + `"`,
	"prefix": corpusWord(700)[:2] + "*",
	"suffix": "*" + corpusWord(700)[3:],
	"fuzzy":  "%" + corpusWord(700) + "%",
	"range":  "@section:{s3} @size:[100 600]",
	"not":    "-@section:{s3}",
}

func TestSpend_AbortsEveryKindOfSearch(t *testing.T) {
	x := indexOf(t, corpus(3000))
	errLimit := errors.New("too much work")
	for name, text := range corpusQueries {
		q := parseQuery(t, x, text)
		if _, err := x.Match(q,
			&Scope{Meter: Meter{Spend: func(int) error { return errLimit }}}); !errors.Is(err, errLimit) {
			t.Errorf("%s: Match returned %v, want the error from Spend", name, err)
		}
	}
	// A suffix pattern has to scan the whole dictionary, and must report that work.
	total := 0
	countingScope := &Scope{Meter: Meter{Spend: func(work int) error { total += work; return nil }}}
	match(t, x, parseQuery(t, x, corpusQueries["suffix"]), countingScope)
	if words := len(x.words.ids); total < words {
		t.Errorf("scanning %d words counted %d units of work, want at least one per word", words, total)
	}
}

// workOf returns the units of work needed to match and score a query.
func workOf(t tester, x *Index, text string) (total int) {
	count := func(work int) error { total += work; return nil }
	scoresOf(t, x, parseQuery(t, x, text), &Scope{Meter: Meter{Spend: count}})
	return total
}

func TestScores_CostTheSameForLongDocuments(t *testing.T) {
	work := func(words int) int {
		x := newIndex(t, "SCHEMA title TEXT body TEXT")
		for i := range 100 {
			x.Set(strconv.Itoa(i), 0, hash{"body": "runs" + strings.Repeat(" far", words)}, math.MaxInt64)
		}
		return workOf(t, x, "@body:(running | runs)")
	}
	if short, long := work(10), work(1000); long != short {
		t.Errorf("long documents cost %d units of work, want %d, the same as short documents", long, short)
	}
}

func TestMatch_NestedUnionsCostAsMuchAsAFlatOne(t *testing.T) {
	x := indexOf(t, corpus(1000))
	nested := "@name:{name0}"
	for i := 1; i < 1000; i++ {
		nested = fmt.Sprintf("(%s | @name:{name%d})", nested, i)
	}
	flat := strings.NewReplacer("(", "", ")", "").Replace(nested)
	if got, want := workOf(t, x, nested), workOf(t, x, flat); got != want {
		t.Errorf("1,000 nested values cost %d units of work, want %d", got, want)
	}
}

func TestOrdered_KeepsTheFirstDocumentsAndTheirTies(t *testing.T) {
	hashes := corpus(3000)
	x := indexOf(t, hashes)
	field := x.schema.Field("size")
	m := match(t, x, parseQuery(t, x, "-@section:{s3}"), &Scope{})
	sizesOf := func(docs []uint32) (sizes []float64) {
		for _, doc := range docs {
			size, _ := m.Number(field, doc)
			sizes = append(sizes, size)
		}
		slices.Sort(sizes)
		slices.Reverse(sizes)
		return sizes
	}
	all := sizesOf(m.Docs())
	// Expect the ten largest sizes, plus any that tie with the tenth.
	want := all[:slices.IndexFunc(all, func(size float64) bool { return size < all[9] })]
	if got := sizesOf(m.Ordered(field, true, 10)); !slices.Equal(got, want) {
		t.Errorf("Ordered() returned sizes %v, want %v", got, want)
	}
}

// Each document expands to more than 1 MiB in the index in a different way. Set must stop early,
// leave the index unchanged, and succeed once enough memory is available.
func TestSet_RejectsADocumentThatExceedsAvailableMemory(t *testing.T) {
	const available = 1 << 20
	var distinct strings.Builder
	for i := range 10_000 {
		fmt.Fprintf(&distinct, "w%d,", i)
	}
	repeatedField := "SCHEMA"
	for i := range 100 {
		repeatedField += fmt.Sprintf(" t AS t%d TEXT", i)
	}
	for _, c := range []struct {
		name, definition string
		document         Document
	}{
		{"distinct words", "SCHEMA t TEXT", hash{"t": distinct.String()}},
		{"distinct tags", "SCHEMA t TAG", hash{"t": distinct.String()}},
		{"one word in many fields", repeatedField, hash{"t": strings.Repeat("x ", 2000)}},
		{"stop words in many fields", repeatedField, hash{"t": strings.Repeat("the ", 10_000)}},
		{"numbers", "ON JSON SCHEMA $.n NUMERIC", jsonPaths{"$.n": slices.Repeat([]Value{{Number, []byte("1")}}, 40_000)}},
		{
			"vectors", "ON JSON SCHEMA $.v VECTOR HNSW 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2",
			jsonPaths{"$.v": slices.Repeat([]Value{{Array, []byte("[1]")}}, 2000)},
		},
	} {
		x := newIndex(t, c.definition)
		x.Set("other", 0, hash{}, available)
		before := x.Summary(nil)
		fits := x.Set("large", 0, c.document, available)
		after := x.Summary(nil)
		if fits || x.Len() != 1 || after.Records != before.Records || after.Failures != 0 || x.peak > 2*available {
			t.Errorf("%s: Set returned %v, peaked at %d bytes and left %+v, want false, about %d bytes and %+v",
				c.name, fits, x.peak, after, available, before)
		}
		if !x.Set("large", 0, c.document, 100*available) || !x.Has("large") {
			t.Errorf("%s: Set did not add the document even though enough memory was available", c.name)
		}
	}
}

func FuzzMatch(f *testing.F) {
	for _, text := range corpusQueries {
		f.Add(text, 2)
	}
	f.Add(`(@x:y | ~"b c" @p:[1 1 5 km]) -ismissing(@g) @v:[VECTOR_RANGE 1 $origin]=>[KNN 1 @v $origin]`, 2)
	f.Add("@g:y @x:{y} @text:[1 2] @nope:%y%", 1)
	random := rand.New(rand.NewPCG(3, 4))
	// Build 500 more seeds from random fragments of query syntax. The second fuzz argument is the
	// dialect.
	pieces := strings.Split(`(,),|,-,~,*,%,",',w',\, , ,{,},[,],:,=>,b,running,the,1,$origin,@x:,@g:{,@size:[,@size>,`+
		`@p:[1 1 ,km,@v:[VECTOR_RANGE 1 ,[KNN 1 @v ,{$weight:,ismissing(@g),@nope:,@g:{y},@x|text:`, ",")
	for range 500 {
		var text string
		for range 1 + random.IntN(5) {
			text += pieces[random.IntN(len(pieces))]
		}
		f.Add(text, 1+random.IntN(2))
	}
	x := newIndex(f, corpusSchema+" x TEXT NOSTEM g TAG INDEXMISSING p GEO "+
		"v VECTOR FLAT 6 TYPE INT8 DIM 2 DISTANCE_METRIC L2")
	h := hash{"text": "b c running", "x": "y", "g": "y", "size": "1", "p": "1,1", "v": "\x00\x01"}
	x.Set("full", 0, h, math.MaxInt64)
	x.Set("empty", 0, hash{}, math.MaxInt64)
	scope := &Scope{Load: func(_ string, use func(Document)) { use(h) }}
	f.Fuzz(func(t *testing.T, text string, dialect int) {
		q, err := query.Parse(text, x.schema, query.Options{Dialect: dialect, Params: params})
		if err != nil {
			return
		}
		for key, score := range scoresOf(t, x, q, scope) {
			// The negated comparison also catches NaN.
			if !(score >= 0) {
				t.Errorf("query %q scored document %s as %v, want a non-negative number", text, key, score)
			}
		}
	})
}

func BenchmarkSet(b *testing.B) {
	hashes := corpus(60_000)
	b.ReportAllocs()
	for b.Loop() {
		indexOf(b, hashes)
	}
	b.ReportMetric(float64(b.Elapsed())/float64(b.N*len(hashes)), "ns/document")
}

func BenchmarkQuery(b *testing.B) {
	x := indexOf(b, corpus(60_000))
	for _, name := range slices.Sorted(maps.Keys(corpusQueries)) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			var scores []float64
			for b.Loop() {
				scores, _ = match(b, x, parseQuery(b, x, corpusQueries[name]), &Scope{}).Scores()
			}
			b.ReportMetric(float64(len(scores)), "matches")
		})
	}
}
