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
// # Workloads
//
// In every run, clients read and write registers and counters. The seed adds some of these features (workload*.go):
//
//	transactions  Transact, and WATCH with MULTI, are strictly serializable. One that is rolled back writes nothing
//	scripts       a script is atomic and takes effect once
//	queues        a list is linearizable, also with pops that wait. A client that has waited during all faults wakes up
//	sorted        a sorted set is linearizable
//	streams       a consumer group delivers each entry once, and keeps it pending until it is acknowledged
//	pubsub        a message arrives at most once, in the order of its connection; when the faults have ended, all arrive
//	expiry        an entry is visible until a node's clock has reached its time, and not after all clocks or the log have
//	batches       the writes to one partition become visible together, and once
//	scans         a scan returns each entry that exists all the time, and none that was deleted before
//	watches       a watcher sees each change once and in order, also when it continues from a position
//	backups       a backup is complete or marked as incomplete, also after a power cut. It has all writes that were acknowledged
//	              before it began. A second cluster of another size holds the same entries after a restore with faults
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
