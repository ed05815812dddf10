// Package relay passes the soft state of each node to all other nodes of a large cluster: the groups that it
// leads, its flags and its address. If each node sent this to each other node, the messages would grow with
// the square of the nodes. Instead, each node sends a [Report] to one node, the leader of the meta group.
// That node keeps a [Table], and sends what has changed as an [Update].
//
//	table.Set(relay.Entry{Node: from, Boot: boot, State: report.State})
//	reply := table.Since(report.Cursor)  // the answer to each report
//	news, ok := table.News()             // for all nodes, soon after a change
//	cursor, complete = cursor.After(&update)
//
// Any message may be lost. A report has the sender's [Cursor], so the answer repeats what the sender lacks.
// The package does not interpret the state, and has no goroutine, clock or I/O. Package node decides when
// to use it, and what to do while the meta group has no leader (docs/decisions/0071).
//
// # Layout
//
// Integers are little-endian.
//
//	report  source u64 | version u64 | state
//	update  source u64 | from u64 | to u64 | number of silent nodes u32 | their ids, 16 bytes each
//	        | entries, each: node, 16 bytes | boot u64 | length u32 | state
//
// # Invariants
//
//   - A node whose cursor has the source and the version of a table has received every entry of that table.
//   - An update to a node that lacks nothing has the same size in any cluster without silent nodes.
//   - A table has at most one entry for each node.
package relay
