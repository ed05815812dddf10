// Package ring maps keys to slots, slots to partitions, and partitions to nodes.
//
// A key's slot is the CRC-16 of its hash tag modulo 16384. This is the formula of Redis Cluster, so
// Redis Cluster clients compute the same slot. A partition is a contiguous range of slots, and a
// [Table] records which range belongs to which partition. The initial number of partitions is
// chosen when the data directory or the cluster is created.
//
// For example, the key "user:{42}:name" has the hash tag "42". With 64 partitions:
//
//	ring.Slot([]byte("user:{42}:name")) == ring.Slot([]byte("42")) // 8000
//	ring.Even(64).OfSlot(8000)                                     // 31
//
// The mapping has two invariants:
//
//   - [Slot] depends only on the bytes of the key.
//   - Every slot belongs to exactly one partition.
//
// # Placement
//
// [Place] decides which nodes store each partition. It applies the following rules, in order of
// priority:
//
//  1. Each partition has R = min(replicas, nodes) replicas, all on different nodes.
//  2. Replicas are spread across zones. A partition's replicas are dealt out to the zones in
//     rounds, one per zone, so no zone holds two more replicas than another zone that still has
//     unused nodes.
//  3. Load is bounded. No node holds more than ceil(1.15 × its fair share) of the replicas, and no
//     node is the first replica (the preferred leader) of more than ceil(1.15 × its fair share) of
//     the partitions. A node's share is proportional to its capacity, as far as rules 1 and 2
//     allow. For example, with 3 replicas and 3 zones, a node that is alone in its zone holds a
//     replica of every partition regardless of its capacity.
//  4. Movement is minimal. A membership change moves only the replicas that the other rules require
//     it to move. A node that joins N equal nodes receives 1/(N+1) of all replicas, and no replica
//     moves between the existing nodes. When a node leaves, only its own replicas move.
//  5. Consistent hashing chooses the destination of a replica that has to move. Each node owns a
//     number of virtual nodes on a circle, in proportion to its capacity. The replica goes to the
//     first node that is below its bound, searching clockwise from the partition's position.
//
// Rules 1 and 2 always hold. Replica counts are in fact more even than rule 3 promises, since every
// node holds exactly its share, rounded up or down. The numbers of preferred leaders are as close
// to the shares as the locations of the replicas allow. If the caller names busy partitions,
// spreading their leaders takes precedence over the bound on leaders in rule 3.
//
// [PlaceWithin] puts one more rule before all others: a replica moves only to a node that has room for
// it. A partition may then have fewer replicas, and a node less than its share (see room.go).
//
// # Why Place takes the current placement
//
// Plain consistent hashing with bounded loads needs only the circle, but it has two disadvantages.
// First, its balance is only as good as its bound, so nodes end up with anywhere from half to 1.15
// times their share. Second, a replica that hashes to a full node spills over to the next node,
// which means that a membership change also moves replicas between existing nodes. With 20 nodes,
// it moves up to 1.5 times as many replicas as a new node needs, and with 50 nodes more than twice
// as many (see docs/design/sharding.md).
//
// Starting from the current placement keeps movement minimal. It also means that a controller that
// moves replicas one at a time computes the same target after each step. The cost is that a
// placement depends on its history, but that history is already part of the replicated state.
//
// Balancing is solved as a flow problem (see balance.go). A placement is unbalanced if and only if
// a chain of moves leads from a node with too many replicas to a node with too few.
//
// The package is stateless and does not depend on floating-point arithmetic, map iteration order,
// time or randomness, so every node computes the same result.
package ring
