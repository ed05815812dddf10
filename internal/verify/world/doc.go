// Package world simulates a whole cluster: several machines with the product's own nodes ([vegadb.Launch]), and clients of package client. One seed
// decides everything that happens, so each run can be repeated exactly.
//
//	go run ./internal/verify/world/cmd -seed 7          // one run, with the nodes' logs
//	go run ./internal/verify/world/cmd -seeds 1000      // many, one process each
//
// Nothing of the product is written again for the simulation. Package seeded gives the program a deterministic scheduler and clock. Package simnet
// is the network, and vfs.Mem the disks. The other parts of a machine are here:
//
//	machine.go  power, processes, pauses        disk.go   slow, full and failing disks
//	clock.go    clocks that drift and jump      plague.go chooses the faults
//
// # A run
//
//	birth     the machines form a cluster
//	safety    clients work while faults happen
//	liveness  the faults have ended: every partition must take writes again within [Config.LivenessMs]
//	end       the clients read every key once more, and package history checks their replies
//
// # Scenarios and events
//
// A [Scenario] lists operations and faults instead of drawing them (scenario*.go). With [Config.Observe], the result has an [Event] for each message, log entry
// and change of a replica (observe*.go); the run is the same without. Package lab draws both.
//
// # How to add a fault
//
// Write a function that strikes and heals a machine or a link, and add it to the table in plague.go. Draw numbers from World.fate only. A fault that lasts
// must end by itself or in World.heal.
package world
