package schema

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/prakashpandey/vegadb/internal/search/vector"
)

func parse(text string) (*Schema, error) { return Parse(strings.Fields(text)) }

func TestParse_ReadsOptionsAndFields(t *testing.T) {
	s, err := parse("on json prefix 2 a: b: LANGUAGE German SCORE 0.5 STOPWORDS 1 Der schema " +
		"$.t AS t TEXT WEIGHT 2 NOSTEM SORTABLE UNF $.g TAG SEPARATOR | CASESENSITIVE INDEXEMPTY " +
		"$.v AS v VECTOR HNSW 8 type float32 DIM 3 DISTANCE_METRIC cosine M 8 INDEXMISSING")
	if err != nil {
		t.Fatal(err)
	}
	want := []Field{
		{Path: "$.t", Name: "t", Kind: Text, Weight: 2, NoStem: true, Sortable: true, Unnormalized: true},
		{
			Path: "$.g", Name: "$.g", Kind: Tag, Number: 1, Weight: 1,
			Separator: "|", CaseSensitive: true, IndexEmpty: true,
		},
		{Path: "$.v", Name: "v", Kind: Vector, Number: 2, Weight: 1, IndexMissing: true, Vector: vector.Options{
			Algorithm: "HNSW",
			Type:      "FLOAT32", Metric: "COSINE", Dimension: 3, M: 8, EFConstruction: 200, KeepVectors: true,
		}},
	}
	if !reflect.DeepEqual(s.Fields, want) {
		t.Errorf("Fields =\n%+v, want\n%+v", s.Fields, want)
	}
	if !s.JSON || s.Language != "german" || s.Score != 0.5 {
		t.Errorf("schema = %+v, want JSON, language german and score 0.5", s)
	}
	if !s.Covers("b:1") || s.Covers("c:1") {
		t.Errorf("the prefixes %q should cover b:1, but not c:1", s.Prefixes)
	}
	if !s.IsStopWord([]byte("der")) || s.IsStopWord([]byte("the")) {
		t.Errorf("the stop words %q should replace the default list", s.StopWords)
	}
}

// Every FT.CREATE option of Redis 8.8 must either fail or change the schema. The exceptions only
// tune how Redis stores an index, so ignoring them neither keeps nor deletes any document.
func TestParse_IgnoresOnlyTuningOptions(t *testing.T) {
	plain, err := parse("SCHEMA t TEXT")
	if err != nil {
		t.Fatal(err)
	}
	tuning := []string{"NOOFFSETS", "NOHL", "NOFIELDS", "MAXTEXTFIELDS", "INDEXALL ENABLE"}
	others := []string{
		"ON JSON", "PREFIX 1 a", "FILTER @t", "LANGUAGE german", "LANGUAGE_FIELD l", "SCORE 0.5",
		"SCORE_FIELD s", "PAYLOAD_FIELD p", "TEMPORARY 1", "STOPWORDS 1 a", "SKIPINITIALSCAN", "NOFREQS",
	}
	for _, option := range slices.Concat(tuning, others) {
		s, err := parse(option + " SCHEMA t TEXT")
		if err == nil {
			s.rewrites = nil
			if !slices.Contains(s.Options, "NOFREQS") { // the only flag that the index reads
				s.Options = nil
			}
		}
		if got, want := reflect.DeepEqual(s, plain), slices.Contains(tuning, option); got != want {
			t.Errorf("Parse(%s) ignores the option: %v (error %v), want %v", option, got, err, want)
		}
	}
}

// WEIGHT is an option of TEXT fields, but it cannot follow SORTABLE. In that position, "weight" is
// the name of the next field.
func TestParse_OptionsEndAtSortable(t *testing.T) {
	s, err := parse("SCHEMA title TEXT SORTABLE weight NUMERIC")
	if err != nil || s.Field("weight") == nil {
		t.Errorf("Parse returned %+v, %v, want a field named weight", s, err)
	}
}

// badDefinitions maps invalid FT.CREATE arguments to a substring of the expected error.
var badDefinitions = map[string]string{
	"":                                  "at least one field",
	"PREFIX 9 a SCHEMA t TEXT":          "the count of PREFIX",
	"PREFIX":                            "missing argument",
	"BOGUS SCHEMA t TEXT":               "Unknown argument `BOGUS`",
	"SCORE 2 SCHEMA t TEXT":             "SCORE needs a number",
	"SCHEMA t BLOB":                     "the type of field `t` must be",
	"SCHEMA t TEXT t TAG":               "Duplicate field",
	"SCHEMA g TAG SEPARATOR ab":         "single character",
	"SCHEMA g TAG INDEXMISSING NOINDEX": "cannot have both",
	// The number after the algorithm counts the arguments that follow. In the next row, M is valid
	// only for HNSW.
	"SCHEMA v VECTOR FLAT 2 DIM 2":        "needs TYPE, DIM and DISTANCE_METRIC",
	"SCHEMA v VECTOR FLAT 2 M 2":          "Bad arguments for algorithm FLAT",
	"SCHEMA v VECTOR FLAT 2 DIM 99999999": "DIM needs an integer",
	"SCHEMA v VECTOR SVS-VAMANA 0":        "SVS-VAMANA is not supported by VegaDB",
	"SCHEMA s GEOSHAPE":                   "GEOSHAPE is not supported by VegaDB",
	"SCHEMA t TEXT PHONETIC dm:en":        "PHONETIC is not supported by VegaDB",
	"FILTER @n>1 SCHEMA n NUMERIC":        "FILTER in FT.CREATE is not supported by VegaDB",
	"SKIPINITIALSCAN SCHEMA t TEXT":       "is not supported by VegaDB",
	"LANGUAGE chinese SCHEMA t TEXT":      "is not supported by VegaDB",

	"PREFIX 129 " + strings.Repeat("p ", 129) + "SCHEMA t TEXT":      "at most 128 prefixes",
	"STOPWORDS 1025 " + strings.Repeat("w ", 1025) + "SCHEMA t TEXT": "1024 stop words",
}

func TestParse_RejectsInvalidDefinitions(t *testing.T) {
	for text, want := range badDefinitions {
		if _, err := parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%q) failed with %v, want an error that contains %q", text, err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	for text := range badDefinitions {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if s, err := parse(text); err == nil && (len(s.Fields) == 0 || len(s.Prefixes) == 0) {
			t.Errorf("Parse(%q) returned a schema without fields or prefixes", text)
		}
	})
}

func TestWords_SplitAtPunctuationAndFoldCase(t *testing.T) {
	for text, want := range map[string][]string{
		"Foo-bar foo_bar": {"foo", "bar", "foo_bar"},
		// A backslash makes the next character part of the word and is itself removed. Non-ASCII
		// bytes, such as the en dash and \xff below, never split words.
		`foo\-bar C:\temp`: {"foo-bar", "c", "temp"},
		"first\nsecond":    {"first", "second"},
		"ÉCOLE en–dash":    {"école", "en–dash"},
		"A\xffB end\\":     {"a\xffb", "end"},
		" ,. ":             nil,
	} {
		var got []string
		for word := range Words([]byte(text)) {
			got = append(got, string(word))
		}
		if !slices.Equal(got, want) {
			t.Errorf("Words(%q) = %q, want %q", text, got, want)
		}
	}
}

// The expected stems are those of Snowball 2.2.
func TestStem_KeepsNumbersAndUnifiesRussianSpellings(t *testing.T) {
	for language, pairs := range map[string][]string{
		"russian": {"чёрная", "черн", "черный", "черн", "ребёнок", "ребенок", "ёлки", "елк"},
		"finnish": {"2000", "2000", "a100", "a100", "2011a", "2011a", "kaupassa", "kaupa", "kukka", "kuk"},
		"danish":  {"hal9000", "hal9000", "space1999", "space1999", "bestemmelse", "bestem"},
	} {
		stemmer, _ := StemmerOf(language)
		for pair := range slices.Chunk(pairs, 2) {
			if got := stemmer.Stem(pair[0]); got != pair[1] {
				t.Errorf("the %s stem of %q is %q, want %q", language, pair[0], got, pair[1])
			}
		}
	}
	for language, stemmer := range stemmers {
		for _, word := range []string{"7", "11", "2000", "1999", "1000000", "model300", "x__"} {
			if got := stemmer.Stem(word); got != word {
				t.Errorf("the %s stem of %q is %q, want it unchanged", language, word, got)
			}
		}
	}
}
