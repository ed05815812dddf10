// Package schema parses search index definitions and splits text into words.
//
//	s, err := schema.Parse(strings.Fields("PREFIX 1 book: SCHEMA title TEXT year NUMERIC"))
//	s.Field("year").Kind // schema.Numeric
//
// An index definition is stored as the list of FT.CREATE arguments, and FT.ALTER appends the
// arguments for its new fields to that list. [Parse] turns the list into a [Schema], which is
// immutable and therefore safe for concurrent use.
//
// Indexing and querying must agree on what a word is, so both use Words, Fold and the Stemmer from
// this package.
//
// # Unsupported options
//
// Parse rejects options that VegaDB does not implement, such as FILTER and TEMPORARY. It accepts
// options that only tune how Redis stores an index, such as NOOFFSETS and INITIAL_CAP. It does not
// validate JSONPaths.
//
// Stored definitions are parsed too, so Parse must accept everything that [Normalize] has returned
// in any release. No release has stored TEMPORARY.
package schema
