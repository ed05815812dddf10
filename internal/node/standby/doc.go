// Package standby has a node's view of whether its cluster is a standby. A standby refuses the writes of clients. It
// takes only the writes that a follower (vega-client follow) replays from another cluster: see decision 0076.
//
// The log time of a standby stays behind the replayed writes. Otherwise the standby could delete an expired key
// while an EXPIRE that prolongs its life is still on the way. Reads compare expiry times with the clock as always,
// so no client sees such a key.
//
// The package has no goroutines and no locks. State consists of atomic values, because every write reads it.
package standby
