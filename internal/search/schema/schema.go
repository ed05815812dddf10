package schema

import (
	"slices"
	"strings"

	"github.com/prakashpandey/vegadb/internal/protocol/resp"
	"github.com/prakashpandey/vegadb/internal/search/vector"
)

// Limits on the size of a schema.
const (
	MaxFields    = 1024
	maxPrefixes  = 128 // every write compares its key with each prefix
	maxStopWords = 1024
)

// A Schema is the parsed form of an FT.CREATE command. It defines which keys a search index covers
// and how each field is indexed. It is created by Parse, and is immutable afterward.
type Schema struct {
	JSON     bool     // documents are JSON values rather than hashes
	Prefixes []string // key prefixes; never empty, and "" matches all keys
	Fields   []Field

	Language   string   // lowercase
	Score      float64  // score multiplier for documents without a ScoreField
	ScoreField string   // path to a per-document score multiplier, or ""
	StopWords  []string // lowercase; nil if the index uses the default list
	Options    []string // uppercase flags that precede SCHEMA, such as NOFREQS

	byName    map[string]int
	stopWords map[string]bool
	rewrites  []rewrite // used by Normalize; in argument order
	lastField []string  // the arguments of the last field, for Extend
}

// Kind is the type of a field, spelled as in FT.CREATE.
type Kind string

// The kinds of fields.
const (
	Text    Kind = "TEXT"
	Tag     Kind = "TAG"
	Numeric Kind = "NUMERIC"
	Geo     Kind = "GEO"
	Vector  Kind = "VECTOR"
)

// A Field describes one attribute of a schema.
type Field struct {
	Path   string // hash field name or JSONPath
	Name   string // name used in queries; set by AS, and defaults to Path
	Kind   Kind
	Number int // index in Schema.Fields

	Sortable      bool
	Unnormalized  bool // UNF; the sort value is not lowercased
	NoIndex       bool
	NoStem        bool
	CaseSensitive bool
	SuffixTrie    bool // ignored, because suffix queries work on every field
	IndexEmpty    bool
	IndexMissing  bool

	Weight    float64 // TEXT fields only
	Separator string  // TAG fields only; a single byte, or "" if values are not split
	Vector    vector.Options
}

// Field returns the field with the given Name, or nil if there is none.
func (s *Schema) Field(name string) *Field {
	if i, ok := s.byName[name]; ok {
		return &s.Fields[i]
	}
	return nil
}

// Covers reports whether key starts with one of the schema's prefixes.
func (s *Schema) Covers(key string) bool {
	return slices.ContainsFunc(s.Prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// Unsupported returns the error for a feature of Redis's query engine that VegaDB does not
// implement.
func Unsupported(feature string) *resp.Error {
	return resp.Errf("%s is not supported by VegaDB", feature)
}
