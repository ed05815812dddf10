// Package feed serves WATCH and HISTORY, the two native requests with which clients follow changes
// to the data.
//
//	feeds := feed.New(draining, data) // one per node
//	run, err := feeds.Watch(query, 0, client)
//	err = run(&reply) // blocks, so call it on a separate goroutine
//
// WATCH (watch.go) returns the changes to a key or key prefix after a given log position. If there
// are none, it waits for the first change. Every replica retains recent changes in memory (see
// package statemachine), so a slow client consumes no memory in this package and can resume on
// another replica. A partition starts retaining changes when it applies a watch op. Begin returns
// that op, and the caller writes it to the log. See docs/design/waiting.md.
//
// HISTORY (change_log*.go) reads the change log on disk, and returns all committed changes of a
// partition after a given index.
//
// # Invariants
//
//   - No change is ever skipped silently. If the changes after a position are no longer available,
//     the request fails with wire.Compacted.
//   - The caller checks the user's permissions before a request starts, and this package checks
//     them again after every wait.
//   - A user who may not read the change log receives only the changes
//     that were made since that user began to watch.
//   - A waiting request is charged to its client's memory account, and waits for at most 30
//     seconds.
//   - A large record is never loaded into memory in full, unless it consists of a single op; see
//     change_log_segments.go.
//
// The package starts no goroutines and keeps no per-client state.
package feed
