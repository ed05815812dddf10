package query

import (
	"github.com/prakashpandey/vegadb/internal/base/geohash"
	"github.com/prakashpandey/vegadb/internal/search/schema"
)

// These constants limit the size of a query.
const (
	MaxBytes       = 16 << 20 // query text, plus each parameter's size once per use
	MaxDistances   = 16       // distances yielded by range clauses
	MaxDepth       = 1024     // clause nesting; RedisVL nests once per value in a list
	MaxClauses     = 100_000  // words, tags and operators
	MaxFuzzyLength = 128      // bytes in a fuzzy word
)

// Options holds the arguments of FT.SEARCH and FT.AGGREGATE that affect the meaning of a query.
type Options struct {
	Dialect     int               // 0 and 1 select dialect 1; higher values select dialect 2
	Params      map[string]string // PARAMS
	Verbatim    bool              // VERBATIM, which disables stemming
	NoStopWords bool              // NOSTOPWORDS, which keeps stop words in the query
	Language    string            // LANGUAGE, or "" for the index's language
	InFields    []string          // INFIELDS, or empty for all TEXT fields
	InKeys      []string          // INKEYS, or nil for all keys
	// Filters holds {field, min, max} for each FILTER, and {field, lon, lat, radius, unit} for each
	// GEOFILTER.
	Filters [][]string
}

// A Query is a parsed query. It is immutable and safe for concurrent use.
type Query struct {
	Root   *Node
	InKeys []string // nil means all keys

	// KNN, if not nil, restricts the result to the K nearest matches of Root. The name of its
	// distance is the first element of Distances.
	KNN *Vector

	// Distances lists the names under which the query yields vector distances.
	Distances []string

	Bytes int // approximate memory used by the nodes
}

// Op is the type of a Node.
type Op uint8

// These are the node types. An intersection evaluates its children in this order, so the types that
// benefit most from a small candidate set come last. The comments describe what each type matches.
const (
	Nothing  Op = iota // no documents
	Term               // the word or tag Text
	Stem               // the words whose stem is Text
	Pattern            // the words or tags that start with Text and satisfy Accepts
	Fuzzy              // the words within Edits insertions, deletions or substitutions of Text
	Missing            // ismissing(@field)
	All                // *
	And                // all of the Children
	Or                 // any of the Children
	Phrase             // the Words, in order and adjacent
	Range              // a number between Min and Max, inclusive
	Circle             // a location within Area
	Not                // the documents that do not match the only child
	Near               // a vector within Vector.Radius (VECTOR_RANGE)
	Optional           // all documents, with a higher score if they match the only child
)

// A Node is one clause of a query. Its Op determines which of the other fields are used.
type Node struct {
	Op       Op
	Children []*Node
	// Fields lists the fields that a leaf or phrase searches. Only clauses on words may list zero
	// or several fields.
	Fields []*schema.Field
	Weight float64 // score multiplier

	Text    string
	Words   []string
	Accepts func(term string) bool
	Edits   int

	Min, Max float64
	Area     *geohash.Area
	Vector   *Vector
}

// Vector holds the parameters of a KNN or VECTOR_RANGE clause.
type Vector struct {
	Field     *schema.Field
	Blob      []byte  // the query vector, in the size that Field requires
	K         int     // for KNN
	Radius    float64 // for VECTOR_RANGE
	EFRuntime int     // 0 means the field's default
	As        string  // name of the yielded distance, or "" if it is not yielded
}
