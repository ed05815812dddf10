// Package standby keeps a cluster equal to another one, its source. It implements vega-client follow for a
// VegaDB, and vega-client promote.
//
//	f := standby.Follower{Source: first, Target: second}
//	err := f.Run(ctx)                                   // until the promotion
//	paused, err := standby.Switch(ctx, first, second, 10*time.Second)
//	reached, err := standby.Promote(ctx, second, false) // instead, if the source is lost
//
// # How it works
//
//	source ──backup.Scan──▶ first copy ──┐
//	       ──change log──▶ Merger ───────┴─▶ group ──VEGA REPLAY──▶ standby
//
// The first copy is a backup of one moment, which names its place in the change log. From there on, the Follower
// collects whole transactions into groups. Each group is one transaction on the standby. It also replaces the
// state in [Key], and takes effect only if that key still has the state before it (compare-and-set).
//
// The writes travel as the ops of the change log, each with the time at which the source has executed it. The
// Follower reports how far it is, and the standby deletes no expired key that a later op could need.
//
// # Invariants
//
//   - After the first copy, the standby has a prefix of a serial order of the source's transactions, and Key has
//     its position. So no restart, retry or second Follower applies a transaction twice or skips one.
//   - The standby has every write that the source has acknowledged before the reported time.
//   - A gap in the source's change log is an error, which leaves the standby as it is. So is a source that has
//     lost writes which the standby has: its log is on another timeline.
//   - A promoted cluster stays promoted, unless a Follower with Replace starts after the promotion.
//   - After a promotion, versions are above those of the source (versions.go).
//   - Switch never lets both clusters take writes.
//
// # Goroutines
//
// Run reads and writes on the caller's goroutine, with the readers of changelog.Follow beside it. One more reports
// to the standby, and one copies the function libraries.
//
// # Left out
//
// Users and settings. Function libraries have no change log, so they arrive up to a second before or after the
// writes around them. Clients of the standby can see a first copy grow.
package standby
