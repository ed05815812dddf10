// Package members joins a node to its cluster, maintains its membership, and reports the members to clients.
//
//	Search           a node with a new data directory asks the --join addresses for its cluster, or learns that it
//	                 must create one (bootstrap.go)
//	Member           asks to join (join.go), admits other nodes (admit.go), announces new addresses
//	                 (announce.go, rediscover.go), and notices that the node is cut off or was removed
//	                 (contact.go, claim.go)
//	Controller       on the leader of the meta group: marks nodes as down or up, and changes the placement, as
//	                 meta.Plan proposes. Package replicas then moves the replicas
//	TopologyCache    the nodes, replicas and leaders, for clients
//	Sentinel         the node that clients of Redis Sentinel use as their master
//
// A node starts in this order:
//
//	search.Find(exists, &want)  // before it opens its data directory
//	m := New(config)            // before it listens
//	m.Join(ctx)                 // after recovery, if it has no meta state; the Raft loop is running
//	go m.Run(ctx, eachSecond)
//	go controller.Run(ctx)
//
// # Goroutines and locks
//
// The node runs each Run method on a goroutine of its own. They wait for the Raft loop and for the meta
// group, so the loop must never wait for them. The transport's goroutines answer the calls.
//
//	TopologyCache.mu → peers.Leaders.mu
//
// No lock is taken while refusals.mu is held.
//
// # Invariants
//
//   - A node admits its first peer only after its data directory records that others rely on it. If it later
//     loses its log, it refuses to start, instead of voting a second time in a term.
//   - A node that has a vote in a group cannot join again as a new one.
//   - The agreed version of the peer protocol is raised only when all members support the new one.
package members
