// Package bus carries pub/sub messages across a cluster. Every node and every router (a proxy
// process that serves clients but stores no data) runs one Bus, and this package refers to both as
// servers.
//
// If a publisher receives a successful reply, every server delivers its message exactly once and in
// causal order. A server that cannot uphold this guarantee disconnects its subscribers, so that
// they never miss a message silently. docs/consistency.md states the guarantee for users, and
// docs/design/waiting.md compares the alternatives. After any outage, the bus works again within
// about five seconds on every server that can reach a majority of the nodes.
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
// respond until it has caught up, so an unresponsive node delays publishers only once. A node that
// the topology lists as sick, for example because it is slow, does not delay them at all: it is lagging
// whenever it has yet to acknowledge a record. It still counts toward a majority if it replies in time.
//
// A busy sender pushes its records in rounds, so that each request carries more of them.
//
// A client may send its next message through a different server, which could be lagging and
// therefore unaware of the client's previous message. To preserve the order, that server first
// sends a fence. A fence is an empty record whose acknowledgments tell the sender which records a
// majority has delivered. The server's next record is then ordered after all of them.
//
// # Repair and loss
//
// Each node keeps a short history of the records that it has delivered (retention.go). A server with
// subscribers regularly asks every node how far it has delivered each stream, and pulls any records
// that it is missing (pull.go). Routers receive all of their messages by pulling, so publishers never
// wait for a router, and a router can switch to any node.
//
// Every complete record is stored on a majority of the nodes. A server is therefore in sync once it
// has delivered everything reported by a set of nodes large enough to intersect every majority. A
// server that has not been in sync for lossTimeout (4 seconds) may have missed a message, and so may
// a server that needs a record that no node can supply, or that sees a majority of the nodes
// restart. This event is called a loss. The server disconnects its subscribers and then skips ahead.
//
// Nodes that restart forget their records, so later records may not list them as dependencies. A
// server with subscribers that has not been in sync for staleTimeout (1 second) therefore rejects
// pushes, and holds back pulled records until enough nodes to intersect every majority have shown
// that they did not restart.
//
// # States
//
// As a receiver, a server is in one of three states. Only an open server confirms subscriptions,
// so only an open server owes messages to anyone. In the other states it may skip any record.
// Before it opens, it also asks the nodes which records and log entries predate its subscribers. It needs
// replies from a majority, and waits up to lagTimeout for the others (see Bus.knowsFirstEntries).
//
//	         SUBSCRIBE                   in sync
//	idle ───────────────▶ catching up ───────────▶ open
//	  ▲                        ▲────────────────────┤ loss
//	  └─────────────────────────────────────────────┘ no subscriber for activeTime
//
// As a sender, it is also in one of three states. An isolated server rejects messages immediately.
//
//	         no majority for              a majority
//	         requestTimeout               responds
//	working ────────────────▶ isolated ─────────────▶ testing
//	   ▲                         ▲────────────────────────┤ no majority for requestTimeout
//	   └──────────────────────────────────────────────────┘ a record is complete
//
// Bus.Failing reports a sender that is not working, and a receiver that has been unable to get in
// sync for lossTimeout. Such a server keeps contacting the nodes until it has recovered.
//
// # Waits
//
// Every wait ends after a fixed time, even if the node that it depends on never returns:
//
//	who waits        for what                     limit           and then
//	a new record     the previous round           holdTime        it is pushed anyway
//	a record         one node's acknowledgment    lagTimeout      that node is lagging
//	a record         a majority                   requestTimeout  the sender is isolated
//	a fence          restarted nodes to age       restartGrace    it completes
//	a waiter         its condition                requestTimeout  ErrUnconfirmed
//	a push           its dependencies             dependencyWait  it is rejected and sent again
//	a long poll      a message                    pullWait        an empty reply
//	an open server   being in sync                lossTimeout     loss
//	an open server   a record that was discarded  staleTimeout    loss, if the gap blocks anything
//	pulled records   nodes that did not restart   lossTimeout     loss
//	a follower       the leader to send a chunk   takeoverTime    the follower sends it
//	a retry          a node's queue report        lagTimeout      that node is lagging
//	a chunk          other partitions             orderTimeout    it is sent out of order (see Bus.awaitsMarks)
//	a chunk          another replica's chunks     orderTimeout    loss on all servers
//	inherited chunk  a replica that kept running  inheritedWait   loss, unless it is known to be old
//	a huge chunk     a majority with memory       requestTimeout  loss on all servers
//	overfull queues  a majority                   requestTimeout  their messages become a loss
//	a stopping node  other servers to be in sync  lingerTimeout   it stops anyway
//	a table          its server's next request    lossTimeout     it is discarded
//
// # Membership
//
// The list of nodes may change by one member at a time, and servers notice the change at slightly
// different moments. For lossTimeout afterward, an open server therefore requires a set of nodes
// that also intersects every majority of the previous list. A node that is no longer a member can
// still send and pull records, but does not count toward a majority.
//
// A server that was isolated can be several changes behind, so that its majorities no longer overlap
// the current ones. Each request therefore states the age of the sender's list. A node that knows a
// newer list includes it in the reply, and the sender adopts it before it counts that reply.
// docs/design/membership.md explains why every outdated majority contains such a node.
//
// # Messages from scripts and transactions
//
// Messages published by a script or transaction are stored in the Raft log entry of its commit, so
// they survive a failover and are ordered like the writes. Every replica queues them when it
// applies the entry (logged.go). The leader sends them immediately, and the other replicas send
// them only if they have not arrived after a delay. Receivers discard duplicates by the entry's
// term and index. The index alone would not do, because a partition reuses indexes after a power
// failure has destroyed the end of its log. The reply to a retried request waits for the queues of all
// reachable nodes, because its entry is unknown (retries.go).
//
// Delivery is recorded only in memory. A replica therefore never sends the messages of an entry that
// may have been committed before its own process started. If no other replica sends them either,
// they become a loss on the servers that can tell neither that they have delivered the entry nor that
// it predates their subscribers.
//
// # Restarts
//
// A node that restarts forgets the records that it has acknowledged, so a majority may no longer know a
// complete record that some unreachable node still holds. Nodes report when they
// restarted, and a set of nodes is trusted only for as long as a quorum of them has been running. Four
// rules follow from that (restarts.go):
//
//   - A fence waits until its nodes have been running for restartGrace. By then, every server that is
//     missing a forgotten record rejects pushes, because it is out of sync.
//   - Such a server may still pull. The record after a doubtful fence is therefore flagged, and the server
//     holds it back unless it knows that no node has restarted.
//   - A server that opened without hearing from some node cannot date that node's records. If it has to
//     pull one of their messages, directly or through another node, it declares a loss.
//   - A replica treats an entry that is older than the memory of its fence like an entry from before its
//     own start.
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
// Timeouts are measured in running time, a clock that advances by at most maxTick (500 ms) while
// the process is paused. A process that resumes therefore gets a chance to catch up before its
// timeouts expire.
//
// Evidence, in contrast, expires in real time. Nodes retain records and report streams for
// historyAge (30 seconds). A server therefore relies only on what happened in the last retireAge
// (20 seconds) of real time: it does not depend on older streams, and it declares a loss if it has
// been out of sync for longer, however much of that time it spent paused.
//
// # Goroutines and locks
//
// A single goroutine, started on first use, performs all pending work (Bus.step) whenever something
// has changed. A step that makes progress schedules another one, so only timeouts and heartbeats
// depend on the ticker. Each request to another node runs in its own goroutine. Bus.mu guards all
// state except the inbox of newly applied log entries and the subscription tables, which have
// separate locks so that the Raft loop and scripts never wait for a delivery. Options.Deliver and
// all callbacks are called with Bus.mu held.
package bus
