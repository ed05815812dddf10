// Command sim tests VegaDB with deterministic simulation. Each seed determines one run of a
// simulated cluster. The command can run a single seed and show the nodes' logs, or run many seeds
// and print a summary.
//
//	go run ./sim -seed 7 -v
//	go run ./sim -h
//
// The simulated nodes run VegaDB's production code, with the clock, disks and network replaced. No
// production package imports anything from this directory. It contains the following packages, of
// which world is the best place to start reading:
//
//	world      one simulated cluster, with its machines, workloads, faults and checks
//	run        the binary that runs one world
//	seeded     builds that binary with a deterministic Go runtime
//	runner     runs the binary, using a separate process for each seed
//	mutants    known bugs in the form of patches, and a tool that verifies that the tests and the simulator find them
//	txnmodel   a model of two-phase commit that shares no code with the server
package main
