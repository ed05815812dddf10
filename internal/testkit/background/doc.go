// Package background runs the bank and list-append workloads of package checker in the background of a
// test. The test can then check that an earlier state of the cluster, such as a restore point or a
// state read from a standby, is consistent with the recorded history. The servers may run in the
// test process or as separate binaries.
//
//	work := background.Start(t, db, background.Options{Seed: seed, RESP: addresses})
//	… // inject faults
//	work.Stop()
//	work.CheckPoints(past, 100)           // random restore points
//	err := work.CheckAt(state, target)    // a point-in-time restore
//	err = work.Check(state, since, until) // any other state, such as a standby's
//
// The checks compare timestamps, so the servers must share the test's system clock.
package background
