// Package relay distributes each node's soft state to all other nodes of a large cluster. Soft
// state is information that is not stored in any log: the groups that a node leads, its flags and
// its address.
//
// If every node sent its state to every other node, the number of messages would grow quadratically
// with the size of the cluster. Instead, each node sends a [Report] to a single node, the relay,
// which is the leader of the meta group. The relay collects the reports in a [Table] and sends out
// the changes as an [Update]:
//
//	table.Set(relay.Entry{Node: from, Boot: boot, State: report.State})
//	reply := table.Since(report.Cursor) // sent in reply to each report
//	update, ok := table.Publish()       // broadcast soon after a change
//	cursor, complete = cursor.After(&update)
//
// Any message may be lost. Each report therefore carries the sender's [Cursor], which lets the
// relay include everything that the sender has missed in its reply.
//
// The package treats the state as opaque bytes. It starts no goroutines, reads no clock and
// performs no I/O. Package node decides when to use a relay and what to do while the meta group has
// no leader (see docs/design/membership.md).
//
// # Layout
//
// Integers are little-endian.
//
//	report  source u64 | version u64 | state
//	update  source u64 | from u64 | to u64 | number of silent nodes u32 | their IDs, 16 bytes each
//	        | entries, each: node, 16 bytes | boot u64 | length u32 | state
//
// # Invariants
//
//   - If a node's cursor matches the source and version of a table, the node has received every
//     entry in that table.
//   - As long as no node is silent, the size of an update to an up-to-date node does not depend on
//     the size of the cluster.
//   - A table holds at most one entry per node.
package relay
