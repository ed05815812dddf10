// Package raft is the framework for the Raft implementation that you write in steps 11 to 13, 16
// and 17. It contains no solutions.
//
// This is teaching code. VegaDB itself uses etcd's Raft library and never imports this package.
//
// The algorithm is divided into parts, which share a single [Core]:
//
//	Election                   step 11   terms, votes and heartbeats
//	Replication                step 12   the log and the commit index
//	Storage, Reads, Sessions   step 13   restarts, linearizable reads and safe retries
//	Snapshots                  step 16   log compaction and snapshot installation
//	Membership                 step 17   changes to the set of voters
//
// A [Node] drives the parts. The parts never perform I/O, read a clock or start a goroutine.
// Instead, the node calls Tick when a unit of time has passed and Step when a message arrives, and
// Core.Send merely queues a message. This allows the same code to run both in the simulator and in
// a real process. A Node is not safe for concurrent use.
//
// The algorithm is described in Ongaro and Ousterhout, "In Search of an Understandable Consensus
// Algorithm (Extended Version)", 2014. This implementation makes two simplifications: sessions
// never expire, and a snapshot always fits in a single message.
package raft
