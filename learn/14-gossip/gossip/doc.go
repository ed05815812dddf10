// Package gossip is step 14 of the course. It implements a leaderless store. This is teaching code,
// and VegaDB does not use it.
//
// Every node accepts reads and writes immediately, without contacting other nodes. In the
// background, the nodes exchange their states and merge what they receive. Merging gives the same
// result regardless of order or repetition, so nodes that have received the same writes return the
// same values.
//
// There are three kinds of values, each with its own key space:
//
//	Set, Last    last write wins: the write with the highest timestamp is kept, and the others are lost
//	Put, Get     versions: concurrent writes are all kept until a client replaces them
//	Add, Count   a counter: every addition is counted exactly once
//
// The types are defined in node.go, and the exercise is replica.go. A node performs no I/O and is
// not safe for concurrent use.
package gossip
