// Package json implements the JSON document type and its JSON.* commands.
//
// A command parses its path (path.go, filter.go) and any JSON text in its arguments (parse.go), and
// selects the matching values in the document (selection.go). It then either prints those values
// (print.go) or edits them (update.go, edit.go, scalar.go).
//
// A path is either a JSONPath, which starts with $, or a legacy path such as .a.b, which uses the
// older syntax of Redis's JSON module. Most commands return a result for every match of a JSONPath,
// but only one result for a legacy path.
//
// # Values
//
// A value is stored as its JSON text, except that a short head with a tag and a length replaces the
// quotes, brackets and separators. A lookup can therefore skip a value without scanning it,
// printing mostly copies bytes, and a stored value is rarely longer than its compact JSON text. The
// following shows the general form and an example:
//
//	tag: 3 bits, length: 5 bits │ [length u8, u16 or u32, if the 5 bits are 29, 30 or 31] │ body
//
//	{"a":[1,true]}   object 10 │ string 1 │ a │ array 7 │ literal 1 │ 1 │ literal 4 │ true
//
// # Records
//
// A document is stored as a collection of records that are sorted by key (store.KindDocument).
// Snapshots, the undo log and the copies made for jobs treat it like any other collection, and copy
// only the tree nodes that change.
//
// A small document fits in a single record, the root record. When a value's body would exceed 2
// KiB, the value moves into records of its own, and its parent holds only a reference of a few
// bytes. Such a value is called long, and any other value is called inline. As a result, editing
// one value rewrites at most 2 KiB for each step of its path, regardless of the size of the
// document.
//
// The records have the following layout, in which all numbers are uvarints:
//
//	key            record                                      referenced by
//	0              root value, size (see measure), next ID
//	0, ID          the text of a long string                   long string: ID
//	0, ID          elements or pages (see pages.go)            page: element count, ID
//	1, ID, name    member's sequence number, value             long object: ID, member count, next number
//
// # Invariants
//
//   - Every record except the root is referenced exactly once.
//   - Only the text of a long string and a member name in a key can exceed 2 KiB by more than a few
//     bytes.
//   - The records are determined solely by the commands that have been applied, so all replicas
//     count the same amount of work for a command.
//   - A command that fails leaves the document unchanged. A single edit buffers its writes and
//     stores them only on success, and a command that makes several edits works on copies of the
//     tree nodes (see execution.transact).
//
// # Limits
//
// A document can nest at most 127 arrays and objects, and its compact text must fit in
// max-value-bytes. A path can be at most 64 KiB long.
//
// Every value that a command visits counts against work-limit. Copies of a value count against
// memory-limit, and parsed text, matches and printed text count against buffer-limit. The number of
// matches for a path is also limited in proportion to the size of the document (see
// selection.eachInDocument). A reply that would be much longer than the document is measured before
// it is built (see printer.printReply).
//
// # Not supported
//
// This package does not support the JSONPath extensions in Redis 8.10, the undocumented FORMAT
// option, or versions 0 and 5 of Redis's serialization format.
//
// See docs/design/table.md for the alternatives to this storage layout.
package json
