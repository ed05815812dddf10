// Package bus carries pub/sub messages between the nodes and routers of a cluster, which it calls servers.
//
// It guarantees that every server delivers a message whose publisher got a successful reply exactly once and in
// causal order. A server that cannot do so disconnects its subscribers instead. docs/consistency.md states the
// guarantee for users, and decision 0162 compares the alternatives.
//
// # Streams
//
// Each server numbers the records that it sends, which makes them a stream. A record names the records of other
// streams that its sender had delivered before, and receivers wait for those. This is causal broadcast with
// vector clocks (Birman, Schiper and Stephenson, "Lightweight Causal and Atomic Group Multicast", 1991).
//
//	PUBLISH ─────────────────────┐            ┌─ push ─▶ every node ─▶ subscribers
//	log entry of a script ─▶ queue ─▶ outbox ─┤              │
//	SUBSCRIBE ───────────────────┘            │           history ◀─ pull ─ routers, and nodes that are behind
//	                              reply ◀─ acknowledgements
//
// The sender pushes a record to every node (outbox.go, peers.go). The record is complete, and its publisher gets a
// reply, when a majority of the nodes has it and so has every node that is not lagging. A node is lagging from the
// moment it fails to respond until it has caught up, so it delays publishers only once.
//
// A client's next message may start at another server, which may be lagging. So that server first sends a fence:
// an empty record, whose acknowledgements tell it what a majority has. Its next record follows all of that.
//
// # Repair and loss
//
// Each node keeps a short history of the records that it has delivered (history.go). A server with subscribers
// regularly asks every node what it has, and pulls what it lacks. Routers receive all their messages in this way,
// so nobody waits for them, and they can continue at any node.
//
// Because a complete record is on a majority, a server is in sync if it has everything that enough nodes to
// overlap with any majority have reported. A server that has not been in sync for lossTimeout may have missed a
// message. It disconnects its subscribers, and then skips ahead.
//
// # Messages of scripts and transactions
//
// These messages are part of their commit's log entry, so they survive a failover and have the order of the writes.
// Every replica queues them when it applies the entry (logged.go). The leader sends them immediately, and the other
// replicas do so if the messages have not arrived after a while. Receivers drop duplicates by their log index.
//
// # Subscriptions
//
// A script needs the number of subscribers without waiting. Therefore every server also sends the changes of its
// subscriptions, and every node keeps a table for each server (tables.go). These tables also filter the records for
// routers. A table is dropped when its server falls silent, and is sent again when a node reports that it has none.
//
// # Time
//
// Timeouts count running time, which advances by at most maxTick during a pause of the process. So a process that
// resumes first tries to catch up. Servers forget idle streams, so after maxPause it assumes a loss instead.
//
// # Goroutines and locks
//
// One goroutine, started on first use, runs step whenever something has changed. Each request to another node has
// its own goroutine. Bus.mu guards all state except the inbox and the tables, which have their own locks so that
// the Raft loop and scripts never wait for a delivery. Options.Deliver and all callbacks run with Bus.mu held.
package bus
