// Command txnmodel is an executable model of the protocol for transactions across partitions
// (docs/transactions.md). It shares no code with the server, and is short enough to be read as the
// protocol's specification: begin with partition.go and coordinator.go.
//
//	go run ./sim/txnmodel                  every order of events in each scenario
//	go run ./sim/txnmodel -random 100000   random scenarios with random orders
//	go run ./sim/txnmodel -shortcuts       the shortest counter-example for each shortcut
//
// A shortcut is a tempting simplification of the protocol (shortcuts.go). The model refutes each one,
// and testdata/counter-examples.txt has the steps.
//
// # What is modelled
//
// A partition is a state machine that applies one entry at a time; Raft is trusted to provide that. An
// entry that was sent can be applied at any later time, any number of times, or never, and each answer
// can be lost. This covers lost messages, retries, and elections in a partition.
//
// Coordinators of several epochs run side by side, and each may stop forever at any step. This covers
// kills, pauses and wrong failure detection. A coordinator begins with a FENCE in partition A. A client
// may repeat a job at any time, also after its reply. There is no clock: a timeout and the expiry of a
// key can happen at any moment.
//
// A copy of a key is its value with its version. It may come from any replica, also from one that lags
// by up to three changes or has not seen a split. So the model does not distinguish a local replica
// from a request to another node, and covers clusters with more nodes than replicas. Of a large
// value, a batch gets only the version, and its commands travel to the leader (large.go).
//
// # What is checked
//
// In every state: no batch is committed in one partition and aborted in another, no batch is committed
// after it was reported as not executed, and each partition commits batches in the order of their ids.
// Then a new coordinator recovers a copy of the state. No lock may remain. The replies and the final
// data must be those of one server that has executed each request at most once, between its call and
// its reply (strict serializability).
//
// # Left out
//
// Reservations (only progress depends on them), the check for phantoms, log time, limits, and Raft
// itself. The simulator (package world) tests these in the real code.
package main
