// Package json has the commands JSON.* on documents.
//
// A command parses its path (path.go, filter.go) and its JSON text (parse.go), selects values in the
// document (selection.go), and prints them (print.go) or edits them (update.go, edit.go, scalar.go).
//
// # Values
//
// A value is stored as its text, with a length instead of the punctuation. So a search skips a value
// in one step, printing copies bytes, and a value is hardly ever longer than its compact text.
//
//	value   tag: 3 bits, length: 5 bits │ [length u8, u16 or u32: if the 5 bits are 29, 30 or 31] │ body
//
//	{"a":[1,true]}   object 10 │ string 1 │ a │ array 7 │ literal 1 │ 1 │ literal 4 │ true
//
// # Records
//
// A document is a collection of records, sorted by key (store.KindDocument). Snapshots, the undo log
// and the copies of jobs treat it like any collection: they copy only the nodes that change.
//
// A small document is one record. A value whose body would exceed 2 KiB moves into records of its
// own, and leaves a few bytes that refer to them. So an edit of one value rewrites at most 2 KiB for
// each step of its path, in a document of any size. Numbers are uvarints.
//
//	key            record                                      referred to by
//	0              root value, size (see measure), next ID
//	0, ID          the text of a long string                   long string: ID
//	0, ID          elements or pages: see pages.go             page: elements below it, ID
//	1, ID, name    number for the order of members, value      long object: ID, members, next number
//
// # Invariants
//
//   - Each record but the root is referred to exactly once. Only the text of a long string, and a
//     name in a key, exceed 2 KiB by more than a few bytes.
//   - The records depend only on the commands that were applied. So all replicas count the same work.
//   - A command that fails has changed nothing. One edit collects its writes before it stores them. A
//     command with several edits works on copies of the nodes (execution.transact).
//
// # Limits
//
// A document nests at most 127 arrays and objects, and its compact text fits into max-value-bytes. A
// path has at most 64 KiB. Each value that a command visits counts against work-limit, copies of a
// value against memory-limit, and parsed text, matches and printed text against buffer-limit. The
// matches of a path are also limited by the size of the document (selection.eachInDocument). A
// reply that is much longer than its document is counted before it is built (printer.printReply).
//
// # Left out
//
// The extensions of JSONPath in Redis 8.10, the undocumented option FORMAT, and the versions 0 and
// 5 of Redis's format. See docs/decisions/0066 for the alternatives to this layout.
package json
