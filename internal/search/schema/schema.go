package schema

import (
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/vector"
)

// Limits of a schema.
const (
	MaxFields    = 1024
	maxPrefixes  = 128 // each write to a document compares its key with them
	maxStopWords = 1024
)

// Schema is the definition of an index.
type Schema struct {
	JSON     bool     // the documents are JSON values, not hashes
	Prefixes []string // of the keys; never empty. The prefix "" covers all keys
	Fields   []Field

	Language   string   // in lower case
	Score      float64  // multiplies the score of a document that has no ScoreField
	ScoreField string   // the path of a document's own multiplier, or ""
	StopWords  []string // in lower case; nil if the index uses the default list
	Options    []string // the flags before SCHEMA, such as NOFREQS, in upper case

	byName    map[string]int
	stopWords map[string]bool
	rewrites  []rewrite // for Normalize, from left to right
}

// Kind is the type of a field, as FT.CREATE spells it.
type Kind string

// The kinds of fields.
const (
	Text    Kind = "TEXT"
	Tag     Kind = "TAG"
	Numeric Kind = "NUMERIC"
	Geo     Kind = "GEO"
	Vector  Kind = "VECTOR"
)

// Field is one attribute of a schema.
type Field struct {
	Path   string // the field of a hash, or a JSONPath
	Name   string // what queries call it: the name after AS, or else Path
	Kind   Kind
	Number int // the position in Schema.Fields

	Sortable      bool
	Unnormalized  bool // UNF: the sort value keeps its case
	NoIndex       bool
	NoStem        bool
	CaseSensitive bool
	SuffixTrie    bool // has no effect: suffix queries work on every field
	IndexEmpty    bool
	IndexMissing  bool

	Weight    float64 // of a TEXT field
	Separator string  // of a TAG field: one byte, or "" if values are not split
	Vector    vector.Options
}

// Field returns the field that queries call name, or nil.
func (s *Schema) Field(name string) *Field {
	if i, ok := s.byName[name]; ok {
		return &s.Fields[i]
	}
	return nil
}

// Covers reports whether a key starts with one of the prefixes.
func (s *Schema) Covers(key string) bool {
	return slices.ContainsFunc(s.Prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// Unsupported returns the error for a feature of Redis's query engine that VegaDB refuses.
func Unsupported(feature string) *resp.Error {
	return resp.Errf("%s is not supported by VegaDB", feature)
}
