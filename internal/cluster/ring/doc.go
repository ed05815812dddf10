// Package ring maps keys to slots, slots to partitions and partitions to nodes.
//
// A slot is crc16(hash tag of key) mod 16384, as in Redis Cluster, so Redis Cluster clients compute
// the same slot for a key. A partition is a contiguous range of slots; a Table says which. The
// number of partitions is chosen when the data directory (or the cluster) is created.
//
// Example with 64 partitions: the key "user:{42}:name" has the hash tag "42", so
//
//	ring.Slot([]byte("user:{42}:name")) == ring.Slot([]byte("42")) // 8000
//	ring.Even(64).OfSlot(8000)                                     // 31
//
// Invariants:
//
//   - Slot depends only on the bytes of the key.
//   - Every slot belongs to exactly one partition.
//
// # Placement
//
// Place decides which nodes store each partition. Its rules, in descending priority:
//
//  1. R = min(replicas, nodes) replicas per partition, on distinct nodes.
//  2. Different zones first: the replicas of a partition are distributed over the zones round by round, one
//     per zone. So no zone has two replicas more than another zone that still has unused nodes.
//  3. Bounded load: no node has more than ceil(1.15 × its fair share) of the replicas, and no node is the
//     first replica (the preferred leader) of more than ceil(1.15 × its fair share) of the partitions. The
//     share is proportional to the node's capacity, as far as rules 1 and 2 allow. For example, with 3
//     replicas in 3 zones, a node that is alone in its zone has a replica of every partition, whatever its
//     capacity.
//  4. Minimal movement: a change of members moves only the replicas that the other rules require. A node
//     that joins N equal nodes gets 1/(N+1) of all replicas, and no replica moves between the other nodes.
//     When a node leaves, only its replicas move.
//  5. Consistent hashing chooses the node for a replica that must move. Nodes have virtual nodes on a
//     circle, in proportion to their capacities. The replica goes to the next node clockwise from the
//     partition's position that is below its bound.
//
// Rules 1 and 2 always hold. For replicas the result is better than rule 3 promises: every node has exactly
// its share, rounded up or down. The numbers of preferred leaders are as close to the shares as the places
// of the replicas allow.
//
// # Why the current placement is an argument
//
// Pure consistent hashing with bounded loads needs only the circle, not the current placement. But it has
// two disadvantages. Its balance is only as good as its bound: nodes have half to 1.15 times their share.
// And when a node is at its bound, replicas move on to the next node below its bound, so a change of members also
// moves replicas between old nodes. With 20 nodes, up to 1.5 times as many replicas move as a new node
// needs; with 50 nodes, more than twice as many (docs/decisions has the figures).
//
// With the current placement as an argument, the movement is minimal. Also, a controller that moves
// replicas one by one gets the same target after each step. The price is that a placement depends on its
// history. This history is part of the replicated state anyway.
//
// The balance is computed as a flow (see balance.go): a placement is not balanced exactly as long as there
// is a path from a node with too many replicas to a node with too few.
//
// The package uses no floating point, map order, time or randomness, so all nodes compute the same result.
// It has no state.
package ring
