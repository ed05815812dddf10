// Package groups simulates a cluster of Raft groups. It is the test harness for steps 18 and 19.
//
// Those steps are about protocols between groups, so they take Raft for granted. A single simulator
// node represents a whole group. It consists of a durable log of operations and a state machine,
// the [Group], that applies them in order. An operation is committed as soon as it reaches the
// node. When the node restarts after a crash, a new state machine replays the log.
//
// Each of the other nodes runs a [Driver], which sends operations to the groups and receives their
// replies. A driver has no log, so it loses all its state in a crash.
//
// The network may lose, delay, reorder and duplicate both operations and replies. This also models
// elections within a group, which have the same effects when seen from outside.
//
// A [Cluster] checks the rules that apply to every replicated state machine, and a [Judge] checks
// the rules of a particular protocol.
package groups
