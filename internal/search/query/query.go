package query

import (
	"github.com/prakashpandey/vegadb/internal/base/geohash"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// Limits of a query.
const (
	MaxBytes       = 16 << 20 // of the text, plus a parameter's size for each of its uses
	MaxDistances   = 16       // that range clauses yield
	MaxDepth       = 1024     // of nested clauses. RedisVL needs a level for each value of a list
	MaxClauses     = 100_000  // words, tags and operators
	MaxFuzzyLength = 128      // of a fuzzy word, in bytes
)

// Options are the arguments of FT.SEARCH and FT.AGGREGATE that change the meaning of a query.
type Options struct {
	Dialect     int               // 0 and 1 mean dialect 1; all others have the grammar of dialect 2
	Params      map[string]string // PARAMS
	Verbatim    bool              // VERBATIM: no stemming
	NoStopWords bool              // NOSTOPWORDS: stop words stay in the query
	Language    string            // LANGUAGE, or "" for that of the index
	InFields    []string          // INFIELDS; empty: all TEXT fields
	InKeys      []string          // INKEYS; nil: all keys
	Filters     [][]string        // FILTER: {field, min, max}. GEOFILTER: {field, lon, lat, radius, unit}
}

// Query is a parsed query. It never changes, so goroutines may share it.
type Query struct {
	Root   *Node
	InKeys []string // nil: all keys

	// KNN is not nil if only the K nearest matches of Root count. Its distance is also the first
	// of Distances.
	KNN *Vector

	// Distances has the names under which the query yields the distances of vectors.
	Distances []string
}

// Op is the type of a Node.
type Op uint8

// The types of nodes. An intersection evaluates its children in this order, so the types that
// gain most from a small set of candidates come last.
const (
	Nothing  Op = iota // matches no document
	Term               // Text is a word or a tag
	Stem               // the words that the stemmer shortens to Text
	Pattern            // the words or tags that start with Text, and for which Accepts is true
	Fuzzy              // the words within Edits insertions, deletions or replacements of Text
	Missing            // ismissing(@field)
	All                // *
	And                // all Children
	Or                 // any of the Children
	Phrase             // the Words, one directly after the other
	Range              // a number from Min to Max, both included
	Circle             // a location in the Area
	Not                // all documents but those of the only child
	Near               // VECTOR_RANGE: a Vector within its Radius
	Optional           // all documents; those of the only child score higher
)

// Node is a clause of a query.
type Node struct {
	Op       Op
	Children []*Node
	Fields   []*schema.Field // where a leaf or a phrase looks. Only words have none or several
	Weight   float64         // multiplies the score

	Text    string
	Words   []string
	Accepts func(term string) bool
	Edits   int

	Min, Max float64
	Area     *geohash.Area
	Vector   *Vector
}

// Vector is the vector of a KNN or VECTOR_RANGE clause.
type Vector struct {
	Field     *schema.Field
	Blob      []byte  // has the size that the field requires
	K         int     // of KNN
	Radius    float64 // of VECTOR_RANGE
	EFRuntime int     // 0: that of the field
	As        string  // the name of the distance, or "" if the query does not yield it
}
