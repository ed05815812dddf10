// Package split carries out partition splits on one node. Package meta decides which partition to
// split, and package fork divides the partition's table.
//
// A split transfers the upper slots of an existing partition, the parent, to a new partition, the
// child. Both are Raft groups on the same nodes. The split itself is a single entry in the parent's
// log, the split entry. A replica that applies it at index i starts a replica of the child, whose
// log begins after i. All replicas therefore agree on the child's initial state, and no key has to
// pass through the log or the network.
//
// In this package, "the loop" is the node's Raft loop (raftgroup.Loop), the goroutine that drives
// all Raft groups.
//
// # Phases of a split
//
// The diagram shows one node, and what happens to a write to a key that is moving to the child.
// Writes to other keys are unaffected, except that they queue behind the split entry as they would
// behind any other entry.
//
//	       reserved in     entry           entry applied    child has       child has applied
//	       the meta group  proposed        at index i       a leader        an entry after i
//	time   ──┼───────────────┼───────────────┼────────────────┼───────────────┼────────────────────▶
//	phase    │ 1. copy       │ 2. commit     │ 3. election    │ 4. save       │ 5. end
//	         │               │               │                │               │
//	parent   │ serves the key                │ rejects the key, and deletes it in the background
//	child    │ is a table with copies        │ is a Raft group│ serves the key
//	         │               │               │                │               │
//	write    │ executed by   │ before i: same│ waits for the  │ executed by the child
//	         │ the parent    │ after i: retry│ child's leader │
//
// The phases in detail:
//
//  1. Copy. The meta group has reserved a partition number for the child. Each replica copies the
//     moving keys to the child's table in small steps; this is called the early copy (see
//     earlycopy.go). The parent executes writes as usual, and each key that changes is copied
//     again.
//  2. Commit. Once all reachable replicas have finished their copy, the parent's leader proposes
//     the split entry. Writes still go into the parent's log, where their index determines the
//     outcome. The parent executes a write before i, and the child inherits the result. Every
//     replica rejects a write after i with statemachine.ErrMoved, without executing it, and the
//     client or its proxy retries.
//  3. Election. A replica that applies the split entry copies the most recently changed keys,
//     starts its replica of the child, and routes the moved slots to it (see Splitter.Begin). The
//     node that leads the parent starts the election. Writes wait in the child's queue, and are
//     then either proposed or redirected to the winner. This is the only phase in which the moved
//     keys are unavailable.
//  4. Save. The child executes writes while the node writes the child's first snapshot in the
//     background.
//  5. End. Once the child has applied an entry after i, a majority of the nodes is known to have
//     started it. When the parent has also deleted the moved keys from its table, it may write
//     snapshots again, and the node writes one immediately. Phases 4 and 5 overlap, and they delay
//     writes only while memory is short.
//
// The child inherits the parent's client sessions. If a client retries a write that the parent
// already executed, the child returns the stored result, so the write takes effect only once. Key
// versions never decrease, because the child's log indexes continue from i.
//
// A replica can reach the split entry without an early copy if it has restarted, is lagging, or ran
// out of memory. It then moves the keys after the entry (see fork.Fork.Fill) and writes the child's
// snapshot before starting its replica of the child. The other replicas are not delayed.
//
// A replica can also skip the split entry altogether by installing a later snapshot of the parent.
// It then needs a snapshot of the child too, which it receives from the child's leader or, if there
// is no leader, from any replica (see Splitter.Misses).
//
// # Invariants
//
//   - If a replica of the child has voted or acknowledged an entry, the data that precedes that
//     point survives a restart, either in a snapshot of the child or in the parent's snapshot and
//     log. To guarantee this, the parent does not write or accept a snapshot, and is not removed,
//     until phase 4 has finished (see fork.Parent.LogNeeded).
//   - The parent does not write or send a snapshot between the split entry and the end of phase 5.
//     This ensures that a replica that skips the entry can obtain the child's keys from a majority
//     of the nodes.
//   - After the split entry, only SWAPDB or a deletion can change a moved key in the parent's
//     table, and by then this node knows about the child. A read that was routed to the parent
//     before the split checks afterward that the parent still owns its slots (see ring.Keeps), so
//     it never returns a value that the child has overwritten.
//
// # Goroutines and locks
//
// A [Splitter] does not need a lock, because its state belongs to the loop. The method comments
// state which methods must run there. The Splitter starts the following goroutines, which exit when
// Config.Context is canceled and are tracked by Config.Group:
//
//   - One for each early copy. It waits for memory, copies the keys, and keeps the copy up to date.
//     It holds the parent's lock for one step at a time, and never while waiting for the loop.
//   - One for each finished copy. If this node leads the parent, it polls the other replicas until
//     they are ready.
//   - Two for each applied split. One runs phase 4, and the other deletes the moved keys and waits
//     for phase 5.
package split
