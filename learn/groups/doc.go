// Package groups simulates a cluster of Raft groups. It is the test bench of steps 18 and 19.
//
// Those steps are about what happens between groups, so they take Raft for granted. One node of the simulator
// stands for a whole group: a durable log of operations, and a state machine, the [Group], that applies them in
// order. An operation is committed when it reaches the node. When the node restarts after a crash, a new state
// machine replays the log.
//
// The other nodes run a [Driver], which sends operations to the groups and receives their replies. A driver has
// no log, so a crash destroys everything that it knew.
//
// The network may lose, delay, reorder and duplicate both operations and replies. This also covers elections
// inside a group, which look the same from the outside.
//
// A [Cluster] checks the rules that hold for every replicated state machine. The rules of a particular protocol
// are the job of a [Judge].
package groups
