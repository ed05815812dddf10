// Package rows turns the documents that match a query into the reply to FT.SEARCH, FT.AGGREGATE,
// FT.HYBRID or FT.TAGVALS. Package index finds the matches, and this package filters, groups, sorts
// and formats them. It also writes the reply to FT.INFO.
//
// A row represents either a document or a group of documents, and holds one value for each column
// of the plan.
//
// # The pipeline
//
// [Parse] compiles every command to the same kind of plan: a list of columns and a list of stages.
// A stage first computes columns and discards rows (APPLY and FILTER). It then either groups the
// remaining rows, or sorts them and keeps a range. The plan for FT.SEARCH has a single sorting
// stage. A KNN query adds a stage at the front that keeps the K nearest rows.
//
//	FT.AGGREGATE idx * FILTER "@n > 0" GROUPBY 1 @tag REDUCE AVG 1 @n AS a SORTBY 2 @a DESC
//
//	each node, in Run           the client's node, in Reply
//	┌──────────────────────┐    ┌────────────────┐   ┌────────────────────────┐
//	│ stage 1: filter, and │ ─▶ │ stage 1: merge │ ▶ │ stage 2: a = sum/count,│ ─▶ RESP
//	│ sum and count by tag │ ─▶ │ equal groups   │   │ sort, keep 10 rows     │
//	└──────────────────────┘    └────────────────┘   └────────────────────────┘
//
// Every node parses the same arguments and runs the first stage on its own documents, so it returns
// at most offset+limit rows, or one row per group. The node that the client is connected to merges
// these results and runs the remaining stages. A node reads a document only if the first stage
// needs a value that the index does not store, or if the node is going to return the document's
// row.
//
// # Guarantees
//
//   - The reply does not depend on how the documents are distributed across nodes. Ties are broken
//     by key, in reverse order under DESC, and rows without a sort value come last. The only
//     exception is rounding, because SUM and AVG add floating-point numbers in the order in which
//     the nodes store them.
//   - A command returns either a complete reply or an error. For example, APPLY fails if a row is
//     missing a property that the expression uses.
//   - An option that would change the result is either implemented or rejected. It is never
//     ignored.
//   - Each row is charged to the command's memory budget at the moment it is retained. No memory is
//     allocated up front based on LIMIT.
//
// # FT.HYBRID
//
// Run executes two first stages, one for the text search and one for the vector search. Reply
// merges the results of each search across all nodes before it ranks and fuses their rows (see
// hybrid.go). The remaining stages are the same as in FT.AGGREGATE.
//
// # Cursors
//
// With WITHCURSOR, only the rows on the first page are fully loaded. [Request.FirstPage] returns
// the other rows in a compact saved form that contains their keys, scores and distances. When the
// client asks for a later page, the request returned by [Request.Reloading] reads that page's
// documents, and [Request.NextPage] recomputes its rows. Groups cannot be recomputed this way, so
// they are saved in full.
//
// # Wire format of a Result
//
// Nodes send each other results in the following format. All counts and lengths are unsigned
// varints.
//
//	result: total, number of rows, rows
//	row:    length, key, and a value for each column of the plan
//	value:  0 (absent) | 1 (null) | 2, bits of a float64 | 3, length, text | 4, count, values
//
// The columns are not described in the message, because both nodes derive them from the command's
// arguments. Changing the order in which columns are planned therefore changes the wire format.
package rows
