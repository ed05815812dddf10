// Package standby tracks, on each node, whether the cluster is a standby. A standby rejects client
// writes. It accepts only the writes that a follower process (vega-client follow) replays from
// another cluster, the source. See decision 0076.
//
// Replicas delete expired keys according to log time, the timestamp recorded in the log. On a
// standby, log time is held back behind the replayed writes. Otherwise the standby could delete an
// expired key while an EXPIRE that extends its lifetime is still in transit. Reads compare expiry
// times with the clock as usual, so clients never see such a key.
//
// The package does not use goroutines or locks. The fields of [State] are atomic because every
// write reads them.
package standby
