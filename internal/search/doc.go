// Package search contains no code itself. Its subpackages implement the search engine behind the
// FT.* commands, and are best read in this order:
//
//	schema   parses the arguments of FT.CREATE, and defines how text is split into words
//	query    parses the query language into a tree
//	index    indexes words, tags, numbers and locations, and evaluates, scores and meters queries
//	vector   performs nearest-neighbor search on one VECTOR field
//	rows     implements the options, result pipeline and replies of FT.SEARCH and FT.AGGREGATE
//
// These packages do not depend on Raft, partitions, sessions or the store, and they do not use
// locks or goroutines, so they can be read and tested in isolation. They access documents through
// the index.Document interface. Package engine/search keeps each index up to date with the stored
// keys and is responsible for consistency.
package search
