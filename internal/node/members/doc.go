// Package members manages a node's membership in its cluster. It finds and joins the cluster,
// admits other nodes, keeps the node's addresses up to date, and describes the cluster to clients.
//
// The list of members is stored by the meta group (see package metagroup). A seed is one of the
// peer addresses given with --join. The main types are:
//   - [Search] runs before a new node creates its data directory. It queries the seeds to find the
//     cluster to join, or determines that this node must create the cluster (bootstrap.go).
//   - [Member] joins the cluster (join.go), admits other nodes (admit.go), and handles address
//     changes (announce.go, rediscover.go). It also detects that the node is isolated or has been
//     removed (contact.go), or that another cluster expects one of its members at this address
//     (claim.go).
//   - [Controller] acts only on the meta group's leader. It marks nodes as up or down and changes
//     the placement of replicas, as proposed by meta.Plan. Package replicas then moves the
//     replicas.
//   - [TopologyCache] describes the nodes, replicas and leaders to clients.
//   - [Sentinel] chooses the node that Redis Sentinel clients use as their master.
//
// A node starts these components in the following order:
//
//	search.Find(exists, &want)  // before opening the data directory
//	m := New(config)            // before listening for peers
//	m.Join(ctx)                 // after recovery, if there is no meta state yet; needs the Raft loop
//	go m.Run(ctx, eachSecond)
//	go controller.Run(ctx)
//
// # Goroutines and locks
//
// Each Run method has its own goroutine. These goroutines wait for the Raft loop and for the meta
// group, so the loop must never wait for them. Calls from peers are handled on the transport's
// goroutines. The lock order is:
//
//	TopologyCache.mu → peers.Leaders.mu
//
// No other lock is acquired while rejections.mu is held.
//
// # Invariants
//
//   - Before a node admits its first peer, it records in its data directory that other nodes rely
//     on it. If it later loses its log, it fails to start rather than risk voting twice in the same
//     term.
//   - A node that is a voter in any group cannot join again as a new node.
//   - The cluster's version of the peer protocol is raised only when all members support the new
//     version.
package members
