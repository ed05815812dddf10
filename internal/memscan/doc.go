// Package memscan reports which keys use the memory of a node or a cluster. The servers visit every
// key themselves and send back only aggregates (see package keystats).
//
// This example scans through the client db, groups keys by the prefixes that end in a colon, and
// reports the 20 largest keys and the 20 largest prefixes at each level:
//
//	scan := memscan.New(db, keystats.Request{Separators: ":"})
//	for scan.Next(ctx) {
//		keys, fraction := scan.Progress()
//	}
//	report, err := scan.Report(20), scan.Err()
//
// The scan walks the hash slots in order, one partition at a time. A partition is a range of slots
// that is replicated by one Raft group. A scan position is valid only for the replica and slot
// range that produced it, so if the current partition changes leader or splits in two, the scan
// discards its results for that partition and starts it over.
//
// The result is not a point-in-time snapshot, but a key that exists throughout the scan is counted
// exactly once. The exception is a report that is marked as incomplete, for example because an
// unavailable partition was skipped.
package memscan
