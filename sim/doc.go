// Command sim runs simulated clusters: one seed with the logs of its nodes, or many seeds with a summary.
//
//	go run ./sim -seed 7 -v
//	go run ./sim -h
//
// The nodes are the product's own code, with the clock, the disks and the network replaced. Begin to read
// at package world. No product package imports this folder:
//
//	world      one simulated cluster: its machines, workloads, faults and checks
//	run        the program that runs one world
//	seeded     builds that program with a Go runtime whose runs repeat exactly
//	runner     runs it, in one process for each seed
//	mutants    known bugs as patches, and the proof that the tests and the simulator find them
//	txnmodel   a model of two-phase commit that shares no code with the server
package main
