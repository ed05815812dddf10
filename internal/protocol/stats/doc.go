// Package stats is the table of a server's statistics. The log, Raft, the transport and the other parts
// fill in their own structs. INFO, the console, /api/v1/stats, the native STATS and /metrics read them.
//
// The tags of a field define its names:
//
//	json:"written_total"                 in JSON; "-": only INFO shows it
//	metric:"snapshots_total result=ok"   in Prometheus, with labels. A name with _total is a counter
//	metric:"connections protocol"        for a map: its keys are the values of the last label
//	help:"…"                             the meaning; only at the first field of a metric
//	label:"peer"                         the field is a label of the metrics after it in its struct
//
// To add a statistic, add a field and set it. Then go test ./internal/server/admin -update writes
// docs/metrics.md. Names may be added, but never changed.
package stats
