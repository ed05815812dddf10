// Package query parses the query language of FT.SEARCH and FT.AGGREGATE into a tree.
//
//	q, err := query.Parse(`@title:(red fox*) -@year:[0 1999]`, s, query.Options{Dialect: 2})
//
// Parse resolves fields and parameters, folds case, drops stop words and adds stems, so package
// index only has to evaluate the tree. Every error in a query names its offset in bytes.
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
// Punctuation that has no role here separates words. The parser is written by hand and has no
// separate lexer, because the meaning of a character depends on the type of the field.
//
// # Dialect 1
//
// Dialect 1 is the default, and libraries depend on these differences:
//
//   - Consecutive words form one atom, and "|" binds tighter than a sequence. So `a b | c` means
//     the same in both dialects, but `(a) (b) | c` is `a (b | c)`.
//   - "-" and "~" apply to all that follows, up to the next "-", "~" or phrase: `-a b` is
//     `-(a b)`. A TEXT field applies to a whole union: `@t:a b | c` is `@t:((a b) | c)`.
//   - Single quotes mean nothing. There are no parameters, comparisons or vectors.
//   - A tag or range clause on an unknown field is dropped. Any other clause on a field that is
//     unknown or of the wrong type matches nothing. In dialect 2 they are all errors.
package query
