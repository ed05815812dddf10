// Package health defines what it means for a server or a cluster to be unwell. The table of
// [Checks] is the only such definition. The cluster status, the console, the log, the metric
// vegadb_health, the alerting rules and the runbook are all derived from it.
//
// A [Check] describes one kind of problem, and a [Finding] is one occurrence of it. The check's
// [Scope] says who looks for it:
//
//   - Each node and router runs a [Monitor], whose probes examine that server every second.
//   - Package cluster/status compares the reports of all nodes whenever a status is requested. The
//     voters of the meta group also do that every few seconds, and pass the result to their
//     monitors, so that it reaches the log and the metric.
//   - Prometheus evaluates the few checks that no server can, such as whether a server is gone.
//
// To add a check, add a row to the table and raise it in a probe:
//
//	monitor.Add(func(s *health.Sample) {
//		if failed := snapshots.LastError(); failed != nil {
//			s.Raise(health.SnapshotsFailing, "cannot write snapshots: %v", failed)
//		}
//	})
//
// Then run go test ./packaging/monitoring -update, which regenerates the alerting rules and adds a
// section to docs/runbook.md. The tests of that package fail until the section has instructions,
// and until some test causes the problem and passes it to healthtest.Incident.
package health
