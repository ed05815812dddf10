// Package split executes the splits of partitions on one node. Package meta decides which partition is split,
// and package fork divides its table.
//
// A split gives the upper slots of a partition, the parent, to a new one, the child. Both are Raft groups on the
// same nodes. The split itself is one entry in the parent's log: a replica that applies it at index i starts a
// replica of the child, whose log begins after i. So all replicas agree on the child's first state, and no key
// passes through the log or the network.
//
// # The phases, and what happens to a write
//
// The picture shows one node, and a write to a key that moves. Writes to the other keys notice nothing, except
// that they wait for the entry of the split like for any other.
//
//	       reserved in     entry           entry applied    child has       child has applied
//	       the meta group  proposed        at index i       a leader        an entry after i
//	time   ──┼───────────────┼───────────────┼────────────────┼───────────────┼────────────────────▶
//	phase    │ 1. copy       │ 2. commit     │ 3. election    │ 4. save       │ 5. end
//	         │               │               │                │               │
//	parent   │ serves the key                │ refuses the key, and deletes it in the background
//	child    │ is a table with copies        │ is a Raft group│ serves the key
//	         │               │               │                │               │
//	write    │ executed by   │ before i: same│ waits for the  │ executed by the child
//	         │ the parent    │ after i: retry│ child's leader │
//
// The phases in detail:
//
//  1. Copy. The meta group has reserved the child's number. Each replica copies the moving keys to the child's
//     table in small steps (earlycopy.go). The parent executes a write as usual, and its key is copied again.
//  2. Commit. When all reachable replicas have their copy, the parent's leader proposes the entry. A write goes
//     into the parent's log, and its index decides. Before i, the parent executes it, and the child inherits the
//     result. After i, every replica refuses it (statemachine.ErrMoved): nothing was executed, and the client or
//     its proxy sends it again.
//  3. Election. A replica that applies the entry copies the keys that have changed last, starts the child's
//     replica, and routes the moved slots to it (Splitter.Begin). The node of the parent's leader starts the
//     election. A write waits in the child's queue, and is then proposed, or redirected to the winner. This is
//     the only phase in which the moved keys are unavailable.
//  4. Save. The child executes writes, and the node writes the child's first snapshot in the background.
//  5. End. An applied entry after i proves that a majority has the child. When the parent has also deleted the
//     moved keys from its table, it may write snapshots again. The node saves it immediately.
//     Phases 4 and 5 overlap, and delay writes only while memory is short.
//
// The child inherits the parent's sessions. So a retry of a write that the parent has executed gets the stored
// result from the child, and takes effect only once. Versions do not go back, because the child's indexes
// continue at i.
//
// A replica can meet the entry without a copy, after a restart, if it lags, or if its memory has run out. Then it
// moves the keys (fork.Fork.Fill), and saves the child before it starts the child's replica. Only this replica is
// delayed. A replica that skips the entry, because it gets a snapshot of the parent, also gets a snapshot of the
// child: from the child's leader, or from any replica if there is none (Splitter.Misses).
//
// # Invariants
//
//   - Whatever a replica of the child has voted for or acknowledged, a restart finds the data before it: in
//     a snapshot of the child, or in the parent's snapshot and log. So until the end of phase 4, the parent
//     neither writes nor accepts a snapshot, and is not removed (fork.Parent.LogNeeded).
//   - The parent writes and sends no snapshot from the entry until the end of phase 5. So a replica that skips
//     the entry can get the child's keys from a majority.
//   - After the entry, a moved key in the parent's table changes only by SWAPDB or a deletion, and this node knows the
//     child by then. A read that has chosen the parent before the split checks afterwards that the parent still
//     has its slots (ring.Keeps), so it never returns a value that the child has replaced.
//
// # Goroutines and locks
//
// A [Splitter] has no lock: its state belongs to the Raft loop, and the comments say which methods run there.
// It starts goroutines that end with Config.Context, and that Config.Group waits for:
//
//	for each copy           waits for memory, copies, and keeps the copy up to date. It holds the parent's lock
//	                        for one step at a time, and never while it waits for the loop
//	for each finished copy  asks the other replicas whether they are ready, if this node leads the parent
//	for each applied split  one for phase 4, and one that deletes the moved keys and waits for phase 5
package split
