// Package simulator runs a distributed system in one goroutine, with a virtual clock and a faulty network.
// It is the test bench of the second part of the course, and knows nothing about the protocol under test.
//
// A [Plan] lists the faults and the requests of one run. The same plan always produces the same run, provided
// that the nodes use no clock, goroutine or randomness of their own. So a failure can be repeated, shrunk to a
// few events, and drawn:
//
//	simulator.Report(t, simulator.Find(plans, build))
//
// Nodes are numbered from 1. Time is counted in ticks. In each tick, the plan's events happen first, then the
// messages that are due arrive, and then the clock of each running node ticks. A message takes one tick,
// unless the network is [Unreliable].
//
// There is no disk. A [System] keeps the durable state of each node, and rebuilds the node from it in Start.
package simulator
