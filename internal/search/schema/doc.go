// Package schema parses the definition of an index, and splits text into words.
//
//	s, err := schema.Parse(strings.Fields("PREFIX 1 book: SCHEMA title TEXT year NUMERIC"))
//	s.Field("year").Kind // schema.Numeric
//
// The stored definition of an index is the list of these arguments. FT.ALTER appends the arguments
// of its new fields to that list. A Schema never changes, so goroutines may share it.
//
// Documents and queries must agree on what a word is, so both use Words, Fold and the Stemmer.
//
// # Left out
//
// Parse refuses the options that VegaDB does not implement, such as FILTER and PHONETIC. It accepts
// those that only tune how Redis stores an index, such as NOOFFSETS and INITIAL_CAP. It does not
// check JSONPaths.
package schema
