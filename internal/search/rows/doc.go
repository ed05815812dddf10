// Package rows turns the matches of a query into the reply of FT.SEARCH, FT.AGGREGATE, FT.HYBRID or
// FT.TAGVALS. It also writes the reply of FT.INFO.
//
// # One pipeline
//
// [Parse] compiles each command to the same plan: a list of columns and a list of stages. A stage
// computes columns and drops rows (APPLY and FILTER). Then it either groups its rows, or sorts them
// and keeps a range. FT.SEARCH is a plan with a single stage that sorts. KNN adds a stage in front,
// which keeps the K nearest rows.
//
//	FT.AGGREGATE idx * FILTER "@n > 0" GROUPBY 1 @tag REDUCE AVG 1 @n AS a SORTBY 2 @a DESC
//
//	each node, in Run           the client's node, in Reply
//	┌──────────────────────┐    ┌────────────────┐   ┌────────────────────────┐
//	│ stage 1: filter, and │ ─▶ │ stage 1: merge │ ▶ │ stage 2: a = sum/count,│ ─▶ RESP
//	│ sum and count by tag │ ─▶ │ equal groups   │   │ sort, keep 10 rows     │
//	└──────────────────────┘    └────────────────┘   └────────────────────────┘
//
// Every node parses the same arguments, and runs the first stage on its own documents. So it returns
// no more than offset+limit rows, or one row for each group. It reads a document only if the first
// stage needs a value that the index lacks, or if the document's row is among those returned.
//
// # Guarantees
//
//   - The reply does not depend on how the documents are spread over nodes. Rows that tie are ordered
//     by key, in reverse under DESC. Rows without a value come last. The one exception is rounding:
//     SUM and AVG add floating-point numbers in the order in which the nodes have them.
//   - The reply is complete, or it is an error. For example, APPLY fails if a row lacks a property.
//   - An option that would change the result is either implemented or refused.
//   - Rows are charged in bytes as they are kept. Nothing is allocated according to LIMIT.
//
// # FT.HYBRID
//
// Run runs two first stages, for the text and for the vector. Reply merges each over all nodes, and only then
// ranks and fuses their rows (hybrid.go). The later stages are those of FT.AGGREGATE.
//
// # Cursors
//
// With WITHCURSOR, only the rows of the first page get all their values. [Request.FirstPage] returns the others in a
// saved form, with their keys, scores and distances. [Request.Reloading] reads the documents of a later page, and
// [Request.NextPage] computes its rows again. Groups are saved whole.
//
// # A Result between nodes
//
// All counts and lengths are unsigned varints.
//
//	result: total, number of rows, rows
//	row:    length, key, and a value for each column of the plan
//	value:  0 (absent) | 1 (null) | 2, bits of a float64 | 3, length, text | 4, count, values
//
// The columns follow from the arguments, so a change to their order is a change of this format.
package rows
