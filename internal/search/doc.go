// Package search has no code. The packages below it are the search engine behind the FT.* commands:
//
//	schema   the arguments of FT.CREATE, and the rules that split text into words
//	query    the query language: from text to a tree
//	index    words, tags, numbers and locations; evaluates a tree, scores the matches, and meters a search
//	vector   nearest-neighbour search for one VECTOR field
//	rows     the options of FT.SEARCH and FT.AGGREGATE, their pipeline, and the replies
//
// Read them in this order. They know nothing of Raft, partitions, sessions or the store, take no
// locks and start no goroutines, so they can be read and tested alone. Documents come in through
// the interface index.Document. Package engine/search connects an index to the tables, and is
// responsible for consistency.
package search
