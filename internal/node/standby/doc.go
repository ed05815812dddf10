// Package standby tracks, on each node, whether the cluster is a standby: a read-only copy of
// another cluster, the source, that is kept for disaster recovery. A standby rejects client writes.
// It accepts only the writes that a follower process (vega-client follow, which is unrelated to
// Raft followers) replays from the source. See docs/design/recovery.md.
//
// Replicas delete expired keys according to log time, the timestamp recorded in the log. On a
// standby, log time is held back behind the replayed writes. For example, suppose that a key
// expires at 12:00:00, and that the source extends its lifetime at 11:59:59. If that EXPIRE takes
// two seconds to arrive, a standby that went by its own clock would already have deleted the key.
// Reads compare expiry times with the clock as usual, so clients never see a key that has expired
// but is still stored.
//
// The package does not use goroutines or locks. The fields of [State] are atomic because every
// write reads them.
package standby
