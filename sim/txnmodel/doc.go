// Command txnmodel is an executable model of the cross-partition transaction protocol described in
// docs/design/scripts.md. It shares no code with the server, and is short enough to serve as a
// specification of the protocol. Start reading with partition.go and coordinator.go.
//
//	go run ./sim/txnmodel                  explore every order of events in each scenario
//	go run ./sim/txnmodel -random 100000   explore random orders in random scenarios
//	go run ./sim/txnmodel -shortcuts       print the shortest counterexample for each shortcut
//
// A shortcut is a tempting but incorrect simplification of the protocol (see shortcuts.go). The
// model finds a counterexample for each one, and the steps are recorded in
// testdata/counter-examples.txt.
//
// A job is a client request that may use keys in several partitions. A coordinator executes a batch
// of jobs on copies of the keys, and then commits the batch with two-phase commit, by sending
// PREPARE and FINISH entries to the partitions. Each coordinator has an epoch, and a FENCE entry
// makes a partition reject coordinators with older epochs.
//
// # What is modeled
//
// A partition is a state machine that applies one entry at a time; the model assumes that Raft
// provides this. Once an entry has been sent, it may be applied at any later time, any number of
// times, or never, and any response may be lost. This covers lost messages, retries and leader
// elections within a partition.
//
// Coordinators with different epochs run concurrently, and each may stop permanently at any step.
// This covers crashes, pauses and incorrect failure detection. A coordinator starts by writing a
// FENCE to partition A. A client may retry a job at any time, even after it has received the reply.
// The model has no clock, so a timeout can fire or a key can expire at any moment. A batch may
// also run as of a later time, at which its expiring keys are gone (expiry.go).
//
// A copy of a key consists of its value and its version. It may be read from any replica, including
// a replica that lags by up to three changes or has not yet seen a split. The model therefore does
// not distinguish between reading a local replica and sending a request to another node, and so it
// covers clusters that have more nodes than replicas. For a large value, the batch copies only the
// version, and sends its commands to the partition's leader for execution (large.go).
//
// # What is checked
//
// Three invariants are checked in every state:
//
//   - No batch is committed in one partition and aborted in another.
//   - No batch is committed after it was reported as not executed.
//   - Each partition commits batches in the order of their IDs.
//
// In addition, a new coordinator runs recovery on a copy of every state. After recovery, no locks
// may remain, and the history must be strictly serializable: the replies and the final data must
// match those of a single server that executed each request at most once, at some point between its
// call and its reply.
//
// # What is not modeled
//
// The model omits reservations (which only affect progress), the check for phantoms, log time,
// limits, and Raft itself. The simulator (package world) tests these features in the real code.
package main
