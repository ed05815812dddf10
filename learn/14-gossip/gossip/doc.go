// Package gossip is step 14: a store without a leader. It is teaching code, and the product does not use it.
//
// Every node accepts every read and write immediately, without asking another node. The nodes exchange their
// states in the background, and merge what they receive. A merge gives the same result in any order, and however
// often it is repeated, so nodes that have heard of the same writes give the same answers.
//
// There are three kinds of values, each with keys of its own:
//
//	Set, Last    last write wins: the highest timestamp stays, and the other writes are lost
//	Put, Get     versions: concurrent writes all stay, until a client replaces them
//	Add, Count   a counter: every addition counts once
//
// The types are in node.go, and the exercise is replica.go.
// A node does no I/O, and is not safe for concurrent use.
package gossip
