// Package raft is the frame of the Raft that you write in steps 11 to 13, 16 and 17. It contains no solutions.
//
// This is teaching code. VegaDB itself uses etcd's Raft library, and never imports this package.
//
// The algorithm is divided into parts, which share one [Core]:
//
//	Election                   step 11   terms, votes and heartbeats
//	Replication                step 12   the log and the commit index
//	Storage, Reads, Sessions   step 13   restarts, linearizable reads and safe retries
//	Snapshots                  step 16   log compaction and the installation of snapshots
//	Membership                 step 17   changes of the set of voters
//
// A [Node] calls the parts. None of them does any I/O, reads a clock or starts a goroutine: time is a call of
// Tick, an incoming message is a call of Step, and Core.Send only queues a message. So the same code runs in
// the simulator and in a real process. A Node is not safe for concurrent use.
//
// The algorithm is from Ongaro and Ousterhout, "In Search of an Understandable Consensus Algorithm (Extended
// Version)", 2014. Sessions never expire here, and a snapshot always fits into one message.
package raft
