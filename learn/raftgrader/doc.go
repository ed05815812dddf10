// Package raftgrader uses the simulator to test the Raft implementation from steps 11 to 13, 16 and 17.
//
// Each call into a node to handle a tick, a message or a request is an event. After every event,
// the grader compares the node's raft.Core with its previous value and inspects the messages that
// the node sent. It never looks inside a part, so any implementation that follows the rules passes.
// The grader reports the first event that breaks a rule, which usually happens long before a client
// would notice a problem.
//
// All earlier rules still apply in steps 16 and 17. To check them, the grader reconstructs each
// node's complete log by filling in the entries that a snapshot has replaced, and computes
// configurations and quorums from that log. It also calls the read-only methods of these two parts
// and compares their results with its own.
//
// A run ends with a calm period: a period without faults in which the cluster must elect a leader
// and serve requests.
//
// The last runs are endurance runs, with very long outages or histories. The checks whose cost grows
// with the length of a run are thinned out there (see isSampled).
//
// The grader tries only a sample of all possible runs, so passing is good evidence of correctness
// but not a proof.
package raftgrader
