// Package query parses the query language of FT.SEARCH and FT.AGGREGATE into a tree.
//
//	q, err := query.Parse(`@title:(red fox*) -@year:[0 1999]`, s, query.Options{Dialect: 2})
//
// Parse resolves fields and parameters, folds case, removes stop words and adds stems, so package
// index only has to evaluate the resulting tree. Every syntax error includes its byte offset in the
// query.
//
// # Grammar
//
//	query    = [expr] ["=>" "[" "KNN" k @field vector {option value} "]" [attributes]]
//	expr     = sequence {"|" sequence}
//	sequence = clause {clause}
//	clause   = ("-" | "~") clause | atom [attributes]
//	atom     = "(" expr ")" | "*" | "ismissing(" @field ")" | words
//	         | @field {"|" field} ":" clause
//	         | @field ":" "{" tag {"|" tag} "}"
//	         | @field ":" "[" (min [max] | lon lat radius unit | "VECTOR_RANGE" radius vector) "]"
//	         | @field ("==" | "!=" | "<" | "<=" | ">" | ">=") number
//	words    = word | word* | *word | *word* | %word% | w'pattern' | "phrase" | 'phrase' | $parameter
//
// Punctuation that does not appear in the grammar separates words. The parser is a hand-written
// recursive descent parser. It does not use a separate lexer, because the meaning of a character
// depends on the type of the field being queried.
//
// # Dialect 1
//
// The grammar above describes dialect 2. Dialect 1 is the default, and client libraries depend on
// the ways in which it differs:
//
//   - Consecutive words form a single atom, and "|" binds more tightly than a sequence. Thus `a b |
//     c` has the same meaning in both dialects, but `(a) (b) | c` means `a (b | c)`.
//   - "-" and "~" apply to everything up to the next "-", "~" or phrase, so `-a b` means `-(a b)`.
//     A TEXT field applies to an entire union, so `@t:a b | c` means `@t:((a b) | c)`.
//   - Single quotes have no special meaning. Parameters, comparisons and vectors are not supported.
//   - A tag or range clause on an unknown field is ignored. Any other clause on a field that is
//     unknown or has the wrong type matches nothing. In dialect 2, all of these are errors.
package query
