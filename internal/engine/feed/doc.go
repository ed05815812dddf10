// Package feed answers the native requests for changes, WATCH and HISTORY.
//
//	feeds := feed.New(draining, data) // one for each node
//	run, err := feeds.Watch(query, client)
//	err = run(&reply) // blocks, so call it on a separate goroutine
//
// WATCH reads the change feed (watch.go): the changes of a key or prefix after a position in the log. If there are
// none, it waits for the first one. Each replica keeps the changes in its memory (package statemachine). So a
// client that reads slowly costs no memory here, and it can continue at another replica. A feed starts with an op
// in the log, which Begin returns and the caller writes. See docs/decisions/0037.
//
// HISTORY reads the change log on disk (change_log*.go): all committed changes of a partition after an index.
//
// # Invariants
//
//   - No change is skipped silently. If the changes after a position are not known, the status is wire.Compacted.
//   - The user's rights are checked again after each wait. The caller checks them before.
//   - A waiting request is charged to its client, and waits for 30 seconds at most.
//   - A large record is never loaded as a whole, unless it is a single op: see change_log_segments.go.
//
// The package starts no goroutines, and keeps no state for a client.
package feed
