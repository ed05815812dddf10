package schema

import (
	"math"
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/search/vector"
)

// Parse parses the FT.CREATE arguments that follow the index name, which have this form:
//
//	[option ...] SCHEMA field [AS name] type [field option ...] ...
//
// Any error is of type *resp.Error. The helper functions below record errors in their Arguments
// instead of returning them.
func Parse(args []string) (*Schema, error) {
	a := &Arguments{Unread: args}
	s := &Schema{Language: "english", Score: 1, byName: map[string]int{}, stopWords: map[string]bool{}}
	s.parseOptions(a)
	s.parseFields(a)
	if len(s.Fields) == 0 {
		a.Failf("an index needs SCHEMA and at least one field")
	}
	if len(s.Prefixes) > maxPrefixes || len(s.StopWords) > maxStopWords {
		a.FailAtLimit("an index can have at most %d prefixes and %d stop words", maxPrefixes, maxStopWords)
	}
	if a.Err != nil {
		return nil, a.Err
	}
	if len(s.Prefixes) == 0 {
		s.Prefixes = []string{""}
	}
	stopWords := s.StopWords
	if stopWords == nil {
		stopWords = strings.Fields(defaultStopWords)
	}
	for _, word := range stopWords {
		s.stopWords[word] = true
	}
	return s, nil
}

// Extend makes s equal to what Parse would return for the arguments of s followed by added, but takes
// time only for the added ones. If it returns an error, s must be discarded.
func (s *Schema) Extend(added []string) error {
	// The added arguments may continue the last field, so that field is parsed again.
	last := len(s.Fields) - 1
	delete(s.byName, s.Fields[last].Name)
	s.Fields = s.Fields[:last]
	a := &Arguments{Unread: slices.Concat(s.lastField, added)}
	s.parseFields(a)
	return a.Err
}

// parseFields parses the arguments after SCHEMA.
func (s *Schema) parseFields(a *Arguments) {
	for a.More() {
		s.lastField = a.Unread
		s.parseField(a)
	}
}

// parseOptions parses the arguments up to and including SCHEMA.
func (s *Schema) parseOptions(a *Arguments) {
	for a.More() && !a.Accept("SCHEMA") {
		s.parseOption(a)
	}
}

// parseOption parses one of the index options that precede SCHEMA.
func (s *Schema) parseOption(a *Arguments) {
	switch option := a.Keyword("FT.CREATE"); option {
	case "ON":
		s.JSON = oneOf(a, option, "HASH", "JSON") == "JSON"
	case "PREFIX":
		s.Prefixes = append(s.Prefixes, a.Strings(option)...)
	case "LANGUAGE":
		s.Language = strings.ToLower(a.Next(option))
		if _, err := StemmerOf(s.Language); err != nil {
			a.Fail(err)
		}
	case "SCORE":
		s.Score = a.Float(option, 0, 1)
	case "SCORE_FIELD":
		s.ScoreField = a.Next(option)
		s.rewrite(a, rewrite{count: 1, replacement: []string{StandardPath(s.ScoreField)}, onlyJSON: true})
	case "STOPWORDS":
		s.StopWords = slices.Clone(a.Strings(option))
		for i, word := range s.StopWords {
			s.StopWords[i] = Fold(word)
		}
	case "NOOFFSETS", "NOHL", "NOFIELDS", "NOFREQS", "MAXTEXTFIELDS":
		s.Options = append(s.Options, option)
	case "TEMPORARY":
		a.Failf("TEMPORARY in FT.CREATE is not supported by VegaDB: set an expiry on the documents, " +
			"or delete them with FT.DROPINDEX and its DD option")
	case "INDEXALL": // ignored; every index tracks all of its documents
		oneOf(a, option, "ENABLE", "DISABLE")
		s.rewrite(a, rewrite{count: 2})
	case "FILTER", "PAYLOAD_FIELD", "LANGUAGE_FIELD", "SKIPINITIALSCAN":
		a.Fail(Unsupported(option + " in FT.CREATE"))
	default:
		a.Failf("Unknown argument `%s` before SCHEMA", option)
	}
}

// oneOf returns the next argument in uppercase, which must be one of the choices. Two choices that
// only Redis implements are reported as unsupported rather than invalid.
func oneOf(a *Arguments, option string, choices ...string) string {
	choice := a.Keyword(option)
	if choice == "GEOSHAPE" || choice == "SVS-VAMANA" {
		a.Fail(Unsupported(choice))
	} else if !slices.Contains(choices, choice) {
		a.Failf("%s must be one of %s, not `%s`", option, strings.Join(choices, ", "), choice)
	}
	return choice
}

func (s *Schema) parseField(a *Arguments) {
	unread := len(a.Unread)
	f := Field{Path: a.Next("SCHEMA"), Number: len(s.Fields), Weight: 1}
	f.Name = f.Path
	if a.Accept("AS") {
		f.Name = a.Next("AS")
	}
	if path := StandardPath(f.Path); path != f.Path {
		// The name defaults to the path, so an explicit AS keeps the field's name unchanged when
		// the path is rewritten.
		with := []string{path, "AS", f.Name}
		s.rewrite(a, rewrite{count: unread - len(a.Unread), replacement: with, onlyJSON: true})
	}
	f.Kind = Kind(oneOf(a, "the type of field `"+f.Name+"`", "TEXT", "TAG", "NUMERIC", "GEO", "VECTOR"))
	if f.Kind == Vector {
		f.Vector = parseVector(a)
		// Keep JSON vectors in the index, because parsing the numbers of every candidate during a
		// search would be too slow.
		f.Vector.KeepVectors = s.JSON
	}
	if f.Kind == Tag && !s.JSON {
		f.Separator = ","
	}
	for f.parseOption(a) {
	}
	// NOINDEX may appear before or after SORTABLE.
	f.NoIndex = a.Accept("NOINDEX")
	f.Sortable = f.Kind != Vector && a.Accept("SORTABLE")
	f.Unnormalized = f.Sortable && a.Accept("UNF")
	f.NoIndex = f.NoIndex || a.Accept("NOINDEX")
	switch {
	case s.Field(f.Name) != nil:
		a.Failf("Duplicate field in schema - %s", f.Name)
	case f.NoIndex && f.IndexMissing:
		a.Failf("field `%s` cannot have both NOINDEX and INDEXMISSING", f.Name)
	case f.Number == MaxFields:
		a.FailAtLimit("an index can have at most %d fields", MaxFields)
	}
	s.byName[f.Name] = f.Number
	s.Fields = append(s.Fields, f)
}

// parseOption consumes the next argument if it is one of the field options that precede SORTABLE
// and NOINDEX, and reports whether it did. Because the order is fixed, "weight" in "title TEXT
// SORTABLE weight NUMERIC" starts a new field and is not the WEIGHT option.
func (f *Field) parseOption(a *Arguments) bool {
	isText := f.Kind == Text
	isTag := f.Kind == Tag
	switch {
	case a.Accept("INDEXMISSING"):
		f.IndexMissing = true
	case (isText || isTag) && a.Accept("INDEXEMPTY"):
		f.IndexEmpty = true
	case (isText || isTag) && a.Accept("WITHSUFFIXTRIE"):
		f.SuffixTrie = true
	case isText && a.Accept("NOSTEM"):
		f.NoStem = true
	case isText && a.Accept("WEIGHT"):
		f.Weight = a.Float("WEIGHT", 0, math.MaxUint16)
	case isText && a.Accept("PHONETIC"):
		a.Fail(Unsupported("PHONETIC"))
	case isTag && a.Accept("CASESENSITIVE"):
		f.CaseSensitive = true
	case isTag && a.Accept("SEPARATOR"):
		f.Separator = a.Next("SEPARATOR")
		if len(f.Separator) != 1 {
			a.Failf("Tag separator must be a single character, not `%s`", f.Separator)
		}
	default:
		return false
	}
	return true
}

// parseVector parses the definition of a VECTOR field: the algorithm, an argument count, and that
// many arguments.
func parseVector(outer *Arguments) vector.Options {
	v := vector.Options{Algorithm: oneOf(outer, "the algorithm of a VECTOR field", "FLAT", "HNSW")}
	isGraph := v.Algorithm == "HNSW"
	if isGraph {
		v.M = 16
		v.EFConstruction = 200
	}
	a := &Arguments{Unread: outer.Strings(v.Algorithm)}
	for a.More() {
		option := a.Keyword(v.Algorithm)
		switch {
		case option == "TYPE":
			v.Type = vector.Type(oneOf(a, option, "FLOAT32", "FLOAT64", "FLOAT16", "BFLOAT16", "INT8", "UINT8"))
		case option == "DIM":
			v.Dimension = a.Int(option, 1, vector.MaxDimension)
		case option == "DISTANCE_METRIC":
			v.Metric = vector.Metric(oneOf(a, option, "L2", "IP", "COSINE"))
		case isGraph && option == "M":
			v.M = a.Int(option, 1, 512)
		case isGraph && option == "EF_CONSTRUCTION":
			v.EFConstruction = a.Int(option, 1, 4096)
		case isGraph && option == "EF_RUNTIME":
			v.EFRuntime = a.Int(option, 1, 1<<20)
		// These options only tune Redis's implementation, so their values are validated and
		// ignored.
		case option == "INITIAL_CAP", option == "BLOCK_SIZE", isGraph && option == "EPSILON":
			a.Float(option, 0, math.MaxInt64)
		default:
			a.Failf("Bad arguments for algorithm %s: %s", v.Algorithm, option)
		}
	}
	if v.Type == "" || v.Dimension == 0 || v.Metric == "" {
		a.Failf("a VECTOR field needs TYPE, DIM and DISTANCE_METRIC")
	}
	if a.Err != nil {
		outer.Fail(a.Err)
	}
	return v
}
