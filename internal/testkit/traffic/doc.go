// Package traffic runs the bank and list-append workloads of package checker in a test, and judges earlier
// states of the cluster: restore points, and what a standby has shown. The servers may be built or in the process.
//
//	work := traffic.Start(t, db, traffic.Options{Seed: seed, RESP: addresses})
//	… // faults
//	work.Stop()
//	work.CheckPoints(past, 100)            // random restore points
//	err := work.CheckAt(state, target)     // a restore to a time
//	err = work.Check(state, since, until) // any other state, such as that of a standby
//
// The servers must have the clock of the test's machine.
package traffic
