// Package memscan finds out what fills the memory of a node or a cluster. The servers visit every key, and send only
// sums (package keystats).
//
//	scan := memscan.New(db, keystats.Request{Separators: ":"})
//	for scan.Next(ctx) {
//		keys, share := scan.Progress()
//	}
//	report, err := scan.Report(20), scan.Err()
//
// A key that exists during the whole scan is counted exactly once, unless the report says that it is incomplete. The
// scan goes through the slots in order, one partition at a time. If the current partition gets another leader or
// splits, the scan discards that partition's pages and starts it again. The result is not a point-in-time snapshot.
package memscan
