// Package peers connects a node to the other nodes in its cluster and tracks the status that they
// report about themselves, such as whether their disk is full and which Raft groups they lead.
//
// This status is soft state: it is lost when the node stops, and it is rebuilt from reports that
// the peers resend every second (docs/design/membership.md). Facts that all nodes must
// agree on, such as the member list, are stored in the meta group (see package metagroup).
//
// Nodes exchange two types of messages. A frame is a one-way message, and a call is a request that
// receives a reply. The main types are:
//
//   - [Network] sends frames and calls. Each component of the node registers handlers for its own
//     message kinds (kinds.go).
//   - [States] tracks every other node: when it was last heard from, its address, its flags and its
//     corrupt replicas.
//   - [Own] holds this node's flags, such as DiskFull.
//   - [Leaders] records the last known leader of each Raft group.
//   - [Gossip] broadcasts this node's flags and the groups it leads, and updates States and Leaders
//     from the peers' broadcasts. In a large cluster, the meta group's leader relays these frames
//     (relay.go). Gossip also detects broken links between two running nodes (links.go) and
//     verifies that this node can reach a working leader (probe.go) and that its clock is right
//     (clocks.go).
//   - [Fitness] compares this node with its peers, and holds it back from leading while it is sick.
//     [Own.Verdict] has the details of its own verdict, and [Local.Standing] the gist of any node's.
//   - [Starts] rejects a peer that was rolled back to an old copy of its data directory. It is the
//     only type in this package that stores its state on disk.
//   - [Trust] distributes the latest user definitions, and disconnects peers that do not have them
//     or that were removed from the cluster.
//
// Decisions are never based on stale reports: [States.Flags] omits the flags of a peer that is
// silent or stuck. Only Starts and the version gate take absent nodes into account
// (docs/design/membership.md).
//
// To add a new call, assign it a number in kinds.go, and then register and use it like this:
//
//	network.HandleCall(CallUsage, handler)           // in the component's constructor
//	replies := network.CallAll(ctx, CallUsage, nil)  // later: one reply per reachable node
//
// # Goroutines and locks
//
// The node runs Starts.Run, Trust.Run and Fitness.Run in the background. Handlers are called on the
// transport's goroutines. Only the Raft loop modifies the flags in Own and sends gossip.
// Own.HasFlag and States.AnyHasFlag
// do not lock, so they are cheap enough for the write path.
//
// The lock order is:
//
//	relayer.receiving → Leaders.mu, States.mu
//	relayer.mu → States.mu, the transport's locks
//	Fitness.mu → the Raft loop's inbox, the locks of LeadersChanged
//
// No other lock is acquired while Leaders.mu or States.mu is held, so callers may use these two
// types while holding their own locks.
package peers
