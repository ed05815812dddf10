// Package raftgrader tests the Raft of steps 11 to 13, 16 and 17 in the simulator.
//
// After every tick, message and request, it compares a node's raft.Core with the one before, and reads the
// messages that the node has sent. It never looks inside a part, so any code that follows the rules passes.
// It reports the first step that breaks a rule, which is usually long before a client would see any damage.
//
// Steps 16 and 17 keep all earlier rules. To check them, the grader fills in the entries that a snapshot has
// replaced, and computes configurations and quorums from that complete log. It also calls the methods of these two
// parts that only report something, and compares their results with its own.
//
// A run ends with a calm period without faults, in which the cluster must elect a leader and serve requests.
//
// The runs are a sample of all possible runs. Passing them is good evidence, but it is not a proof.
package raftgrader
