// Package index is the inverted index of one schema. It finds the documents that match a query,
// and scores them with BM25.
//
//	x := index.New(s)
//	fits := x.Set("book:1", slot, document, room)
//	m, err := x.Match(q, &index.Scope{})
//	for _, doc := range m.Docs() { fmt.Println(m.Key(doc)) }
//
// Many goroutines may read an Index, or one may change it. The caller provides the lock, and holds
// it for as long as it uses the Matches.
//
// # Structure
//
// Documents and terms have small numbers, which are reused. A term is a word or a tag. It has
// posting lists with its documents, and each document has the sequence of its terms:
//
//	document 7    title: "Red fox"   body: "the fox, fox, fox"   color: "red"
//	sequence      [title] 3 5 [body] 5 5 5 [color] 9    "the" is a stop word
//
//	words         "red" → term 3 → title {2, 7}         one dictionary for all TEXT fields
//	              "fox" → term 5 → title {7}, body {4, 7}, 2 more in body {7}
//	tags of color "red" → term 9 → color {7, 8}         one dictionary for each TAG field
//
// A posting list is a plain set, so it can change in place. Frequencies are sets too: a term has
// lists for 1, 2, 4, … further occurrences in a field, and a document is in those that add up to
// its count. This is a bit-sliced index (O'Neil and Quass, "Improved Query Performance with Variant
// Indexes", 1997). So the cost of scoring a document does not depend on its length.
//
// The sequence verifies phrases, and lists the postings to remove when the document changes. So
// there are no tombstones and no garbage to collect, and two indexes of the same documents give
// the same scores.
//
// A NUMERIC field is a column with a value for each document, and a B-tree of the same values. A
// GEO field is the same, with geohashes as numbers. A VECTOR field is a vector.Index.
//
// # Invariants
//
//   - A term exists only while a document has it.
//   - A document with a value that does not fit its field is left out entirely, and is counted.
//   - A result is complete. Patterns and fuzzy words expand to all terms that they match. Only
//     Meter.Spend limits a search, and its error is the result.
//
// # Left out
//
// The index does not store the documents, and knows nothing of expiry.
package index
