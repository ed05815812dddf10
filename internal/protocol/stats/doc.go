// Package stats defines the statistics that a server reports. Components such as the log, Raft and
// the peer transport each fill in their own struct, and [Facts] combines them. INFO, the console,
// /api/v1/stats, the native STATS operation and /metrics all read from these structs.
//
// Struct tags determine how each field is exported:
//
//	json:"written_total"                 the JSON name; "-" means that only INFO shows the field
//	metric:"snapshots_total result=ok"   the Prometheus name and labels; names ending in _total are counters
//	metric:"connections protocol"        for a map field, the keys become the values of the last label
//	help:"…"                             the description, given only on the first field of a metric
//	label:"peer"                         the field's value labels the metrics that follow it in the struct
//
// To add a statistic, add a field and set it in the relevant component. Then run go test
// ./internal/server/adminport -update to regenerate docs/metrics.md. New names may be added, but
// existing names must never change.
package stats
