// Package raftloop drives all Raft groups of a node (the "Ready loop" of etcd's Raft). It passes events to
// the replica.Host in a fixed order: messages, proposals, reads and ticks. Then it executes the resulting
// actions: it appends records to the log, sends messages when the records allow it, and notifies waiting
// clients. It also handles a full disk.
//
//	d := raftloop.New(host, log, node, options)
//	for each wake-up and each tick { err := d.Turn() }     // an error: halt
//
// The package has no goroutine, socket, file or clock. Package node calls it from the goroutine of its
// worker, which implements [Node], the interface to the
// rest of the node.
//
// # A turn
//
//  1. Append the records that had to wait for room in the log.
//  2. Check how much room there is now, and whether the disk is full.
//  3. Report newly durable records to the host. It may now acknowledge them to other nodes.
//  4. Pass the content of the inbox to the host: frames from peers, proposals, reads, and peers that could
//     not be reached.
//  5. Advance the host's time, tick by tick.
//  6. Run the functions that other goroutines want to run on the host, and then [Node.Maintain].
//  7. Execute the actions of the host: first append its records, then send messages, node by node, then
//     send and install snapshots, and report changes of groups.
//  8. Apply committed entries, group by group ([Node.Apply]). Repeat 7 and 8 until there is nothing more to do.
//
// # Invariants
//
//   - Records reach the log in the order in which the host returned them, including the node's own records
//     ([Driver.Record]). No record overtakes records that wait for room.
//   - A batch is reported to the host ([replica.Host.Persisted]) only when its last record is durable. With
//     a policy that does not wait for the disk, it must only be written. Terms, votes, configurations and
//     entries of the meta group are synced with every policy.
//   - Messages are sent after the records of the same step were passed to the log, or put into the backlog.
//   - Each proposal, read or function is processed once, and each waiter gets an answer or is kept by the
//     host.
//   - Messages are sent to the nodes in the order of their ids, so the same events have the same effects in
//     the same order.
//
// # Waiting
//
// A turn waits for only one thing: room in the log's queue or files ([wal.ErrBusy]). It then calls
// [Node.Pause] in the middle of the turn, and tries again. It does not wait for a full disk
// ([wal.ErrNoSpace]); see space.go. It does not wait for a long entry either: another goroutine
// then takes over, and begins a new turn.
package raftloop
