// Package simulator runs a distributed system in a single goroutine, with a virtual clock and an
// unreliable network. It is the test harness for the course's distributed protocols, and is
// independent of the protocol under test.
//
// A [Plan] lists the faults and requests of one run. The same plan always produces the same run,
// provided that the nodes do not use their own clocks, goroutines or random numbers. A failure can
// therefore be reproduced, shrunk to a few events, and drawn as a diagram:
//
//	simulator.Report(t, simulator.Find(plans, build))
//
// Nodes are numbered from 1, and time is measured in ticks. In each tick, the simulator first
// executes the plan's events, then delivers the messages that are due, and finally advances the
// clock of each running node. A message takes one tick to arrive, unless the network is
// [Unreliable].
//
// Besides short runs with many faults, every grader has endurance runs with one very long outage or
// history. See [Lengths] and [Workload]. The diagram of a failure folds such a stretch into one row.
//
// Disks are not simulated. A [System] stores each node's durable state itself, and rebuilds the
// node from that state in Start.
package simulator
