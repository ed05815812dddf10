// Package replay applies the writes of another cluster on a standby. They are ops of the history: see
// command.Effects. Package optimistic calls it for VEGA REPLAY, and commits the result as one transaction.
//
//	err := replay.Run(target, commands, ops)
//
// Effects have no conditions, so most go straight into the log entries. But the keys of a command such as RENAME
// may be in different partitions here. So all ops on the keys of such commands run on copies, like those of a script.
//
// # Invariants
//
//   - Each op judges expiry by the time that it has had at its source.
//   - No op reaches an entry unless every replica can apply it.
package replay
