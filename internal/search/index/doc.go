// Package index implements the in-memory inverted index for one search schema. It finds the
// documents that match a query and scores them with BM25.
//
//	x := index.New(s)
//	fits := x.Set("book:1", slot, document, available)
//	m, err := x.Match(q, &index.Scope{})
//	for _, doc := range m.Docs() { fmt.Println(m.Key(doc)) }
//
// An Index supports either many concurrent readers or a single writer. The caller is responsible
// for locking, and must hold the lock for as long as it uses a Matches.
//
// # Structure
//
// A term is a word or a tag. Documents and terms are identified by small integers, which are reused
// after a deletion. Each term has posting lists, which are the sets of documents that contain it.
// In the other direction, each document has a sequence, which lists its terms in order:
//
//	document 7    title: "Red fox"   body: "the fox, fox, fox"   color: "red"
//	sequence      [title] 3 5 [body] 5 5 5 [color] 9    "the" is a stop word
//
//	words         "red" → term 3 → title {2, 7}         one dictionary for all TEXT fields
//	              "fox" → term 5 → title {7}, body {4, 7}, 2 more in body {7}
//	tags of color "red" → term 9 → color {7, 8}         one dictionary for each TAG field
//
// A posting list is a plain set, so it can be updated in place. Term frequencies are stored as sets
// too. For each field, a term has additional lists that represent 1, 2, 4, … extra occurrences, and
// a document belongs to the lists that add up to its count. This is a bit-sliced index (O'Neil and
// Quass, "Improved Query Performance with Variant Indexes", 1997), and it makes the cost of scoring
// a document independent of the document's length.
//
// The sequence is used to verify phrase matches, and to find the postings to remove when a document
// changes. The index therefore needs neither tombstones nor garbage collection, and two indexes
// that contain the same documents always produce the same scores.
//
// A NUMERIC field is stored as a column of values by document, plus a B-tree of the same values. A
// GEO field is stored in the same way, using geohashes as the numbers. A VECTOR field is stored in
// a vector.Index. Only a VECTOR field uses memory for the documents that lack it.
//
// # Invariants
//
//   - A term exists only while at least one document contains it.
//   - If any value in a document is invalid for its field, the entire document is omitted from the
//     index and counted as a failure.
//   - Results are never truncated. Patterns and fuzzy words expand to every term that they match.
//     Only Meter.Spend can limit a search, and the search then fails with its error.
//
// # Out of scope
//
// The index does not store the documents themselves, and is unaware of key expiration.
package index
