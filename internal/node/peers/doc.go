// Package peers connects a node to the other nodes of its cluster, and holds what the nodes tell each other
// about themselves. That is soft state: it is lost when the node stops, and the peers repeat it each second
// (docs/decisions/0017-soft-state.md). The facts on which all nodes agree are in the meta group.
//
//	Network   calls and frames. Each part of the node registers a handler for its own kinds (kinds.go)
//	States    the other nodes: when each was last heard, its address, its flags, its damaged replicas
//	Own       the flags of this node, such as DiskFull
//	Leaders   the last known leader of each Raft group
//	Gossip    sends Own and the groups that this node leads to the peers, and fills States and Leaders from
//	          their frames. In a large cluster, the leader of the meta group relays the frames (relay.go).
//	          It also finds links that are broken between two running nodes (links.go), and proves that
//	          this node reaches a working leader (probe.go)
//	Starts    refuses a peer that was set back to an old copy of its data directory. Only this state is on disk
//	Trust     gives the peers the newest users, and disconnects those that lack them or were removed
//
// Outdated reports decide nothing: [States.Flags] omits those of a peer that is silent or stuck. Only Starts and
// the version gate remember an absent node (docs/decisions/0121-outdated-reports.md).
//
// For example, a part adds a call with a number in kinds.go and these lines:
//
//	network.HandleCall(CallUsage, answer)            // in its constructor
//	replies := network.CallAll(ctx, CallUsage, nil)  // later: the answers of all reachable nodes
//
// # Goroutines and locks
//
// The node runs Starts.Run and Trust.Run. The goroutines of the transport call the handlers. Only
// the Raft loop writes Own and sends gossip. A write can check Own.HasFlag and States.AnyHasFlag without a
// lock.
//
//	relayer.receiving → Leaders.mu, States.mu
//	relayer.mu → States.mu, the transport's locks
//
// No lock is taken while Leaders.mu or States.mu is held, so any caller may use these two types under its own
// locks.
package peers
