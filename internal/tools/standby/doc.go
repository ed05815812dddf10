// Package standby keeps one VegaDB cluster, the standby, in sync with another, its source. It
// implements vega-client follow when the source is a VegaDB cluster, and vega-client promote.
//
//	f := standby.Follower{Source: first, Target: second}
//	err := f.Run(ctx)                                   // runs until promotion
//	paused, err := standby.Switch(ctx, first, second, 10*time.Second)
//	reached, err := standby.Promote(ctx, second, false) // instead, if the source is lost
//
// # How it works
//
//	source ──backup.Scan──▶ first copy ──┐
//	       ──change log──▶ Merger ───────┴─▶ group ──VEGA REPLAY──▶ standby
//
// A Follower starts with the first copy, a point-in-time backup of the source that records its
// position in the change log. From that position on, the Follower reads the change log and batches
// whole transactions into groups (which are unrelated to Raft groups). Each group is applied to the
// standby as a single transaction. That transaction also updates the replication state stored in
// [Key], and takes effect only if Key still holds the previous state (compare-and-set).
//
// Writes are replayed as change log ops, each tagged with the time at which the source executed it.
// The Follower reports its progress to the standby, so that the standby does not delete an expired
// key that a later op might still need.
//
// # Invariants
//
//   - After the first copy, the standby holds a prefix of a serial order of the source's
//     transactions, and Key records the position of that prefix. As a result, restarts, retries and
//     competing Followers can neither apply a transaction twice nor skip one.
//   - The standby contains every write that the source acknowledged before the reported time.
//   - If the source's change log has a gap, the Follower fails and leaves the standby unchanged.
//     The same happens if the source has lost writes that the standby already applied, which shows
//     as a change log on a different timeline.
//   - If the standby lacks memory or disk space, or runs an older release than a write needs, the
//     Follower reports that and waits. It fails if it cannot decode a newer release's write itself.
//   - A promoted cluster stays promoted, unless a Follower with Replace set is started after the
//     promotion.
//   - After a promotion, new key versions are higher than any version issued by the source
//     (versions.go).
//   - Switch never lets both clusters accept writes at the same time.
//
// # Goroutines
//
// Run applies the changes on the caller's goroutine, while the readers started by changelog.Follow
// fetch them. Three more goroutines report progress to the standby, copy the function libraries,
// and compare the users.
//
// # Limitations
//
// Users and settings are not replicated. Function libraries are not in the change log, so they can
// arrive up to a second before or after the surrounding writes. Clients of the standby can see
// partial data during the first copy.
package standby
