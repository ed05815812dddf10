// Package bus carries pub/sub messages across a cluster. Every node and every router (a proxy
// process that serves clients but stores no data) runs one Bus, and this package refers to both as
// servers.
//
// If a publisher receives a successful reply, every server delivers its message exactly once and in
// causal order. A server that cannot uphold this guarantee disconnects its subscribers, so that
// they never miss a message silently. docs/consistency.md states the guarantee for users, and
// decision 0162 compares the alternatives.
//
// # Streams
//
// The unit of transfer is a record (wire.Record), which usually holds one message. Each server
// numbers the records that it sends, and this sequence is called a stream. A record lists the
// records from other streams that its sender had already delivered, and a receiver delays the
// record until it has delivered them too. For example, if server B delivers record 7 from server A
// and then publishes, no server delivers B's message before A's record 7. This is causal broadcast
// with vector clocks (Birman, Schiper and Stephenson, "Lightweight Causal and Atomic Group
// Multicast", 1991).
//
//	PUBLISH ─────────────────────┐            ┌─ push ─▶ every node ─▶ subscribers
//	log entry of a script ─▶ queue ─▶ outbox ─┤              │
//	SUBSCRIBE ───────────────────┘            │           history ◀─ pull ─ routers, and nodes that are behind
//	                              reply ◀─ acknowledgements
//
// The sender pushes each record to every node (outbox.go, peers.go). A record is complete once it
// has been acknowledged by a majority of the nodes and by every node that is not lagging, and only
// then does its publisher receive a reply. A node is considered lagging from the moment it fails to
// respond until it has caught up, so an unresponsive node delays publishers only once.
//
// A client may send its next message through a different server, which could be lagging and
// therefore unaware of the client's previous message. To preserve the order, that server first
// sends a fence. A fence is an empty record whose acknowledgments tell the sender which records a
// majority has delivered. The server's next record is then ordered after all of them.
//
// # Repair and loss
//
// Each node keeps a short history of the records that it has delivered (history.go). A server with
// subscribers regularly asks every node how far it has delivered each stream, and pulls any records
// that it is missing. Routers receive all of their messages by pulling, so publishers never wait
// for a router, and a router can switch to any node.
//
// Every complete record is stored on a majority of the nodes. A server is therefore in sync once it
// has delivered everything reported by a set of nodes large enough to intersect every majority. A
// server that has not been in sync for lossTimeout (4 seconds) may have missed a message. It
// disconnects its subscribers and then skips ahead.
//
// # Messages from scripts and transactions
//
// Messages published by a script or transaction are stored in the Raft log entry of its commit, so
// they survive a failover and are ordered like the writes. Every replica queues them when it
// applies the entry (logged.go). The leader sends them immediately, and the other replicas send
// them only if they have not arrived after a delay. Receivers use the log index to discard
// duplicates.
//
// # Subscriptions
//
// When a script publishes, it needs the number of subscribers without waiting for the network.
// Every server therefore also broadcasts changes to its subscriptions, and every node keeps a table
// of each server's subscriptions (tables.go). Nodes also use these tables to filter the records
// that routers pull. A node discards a table when its server stops responding, and the server
// resends the whole table when a node reports that it is missing.
//
// # Time
//
// Timeouts are measured in running time, a clock that advances by at most maxTick (250 ms) while
// the process is paused. A process that resumes therefore gets a chance to catch up before its
// timeouts expire. After a pause longer than maxPause (20 seconds) it assumes that it has lost
// messages instead, because the other servers stop reporting idle streams.
//
// # Goroutines and locks
//
// A single goroutine, started on first use, performs all pending work (Bus.step) whenever something
// has changed. Each request to another node runs in its own goroutine. Bus.mu guards all state
// except the inbox of newly applied log entries and the subscription tables, which have separate
// locks so that the Raft loop and scripts never wait for a delivery. Options.Deliver and all
// callbacks are called with Bus.mu held.
package bus
