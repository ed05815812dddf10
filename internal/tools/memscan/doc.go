// Package memscan reports which keys use the memory of a node or a cluster. The servers visit every
// key themselves and send back only aggregates (see package keystats).
//
//	scan := memscan.New(db, keystats.Request{Separators: ":"})
//	for scan.Next(ctx) {
//		keys, fraction := scan.Progress()
//	}
//	report, err := scan.Report(20), scan.Err()
//
// The scan walks the slots in order, one partition at a time. If the current partition changes
// leader or splits, the scan discards its results for that partition and starts it over. The result
// is not a point-in-time snapshot, but a key that exists throughout the scan is counted exactly
// once, unless the report is marked as incomplete.
package memscan
