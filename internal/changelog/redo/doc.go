// Package redo interprets the records of the change log, the stream of committed changes that is
// used for change feeds and point-in-time restores. A record describes the effect of one log entry
// as a list of ops, which are low-level changes such as "put this value" or "delete this key".
//
// There are three ways to use a record:
//   - [Applier] replays it onto a table, the in-memory store of one partition.
//   - [EachCommand] and [AsCommands] convert its ops to Redis commands.
//   - [OpReader] reports which keys each op reads and writes.
//
// The package is separate from package changelog because the Go client imports that package and
// must not depend on the table and command implementations.
package redo
