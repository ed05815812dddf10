// Package faultfs injects disk and clock faults into a server that runs as a real process. It is
// used only by tests and is not linked into release binaries.
//
// # Controlling a server
//
// The faultyserver command, next to this package, is vega-server built with this package's file
// system and clock. It behaves like a normal server unless the environment variable named by
// [Variable] contains the path of a Unix socket on which a test is listening (see [Listen]). In
// that case the server fetches its [Orders], the faults to inject, before it touches its data
// directory. The test can send new orders at any time, and they take effect immediately. If the
// socket closes, the most recent orders remain in effect.
//
//	c, err := faultfs.Listen(socket)
//	rule := faultfs.Rule{Kinds: []vfs.Kind{vfs.OpSync}, Action: faultfs.Fail, Errno: syscall.EIO}
//	c.Order(faultfs.Orders{Rules: []faultfs.Rule{rule}})
//
// # Supported faults
//
//   - A [Rule] selects the Nth operation of a given kind on files that match a pattern. It can fail
//     the operation with an operating system error, delay it, or kill the process with SIGKILL just
//     before or just after it.
//   - [Orders] can shift the wall clock. The monotonic clock is not affected.
//   - [Cut] simulates a power failure. The test calls it after the process has exited, and it
//     discards unsynced data from the data directory.
//
// # Simulating a power failure
//
// The server works on real files, but it also records every change in a journal next to the data
// directory. Cut replays the journal on a [vfs.Mem], simulates a power failure on that in-memory
// disk, and writes the surviving files back. Real processes therefore share the simulator's disk
// model, which package vfs describes. The journal spans restarts: data that a killed process left
// unsynced can still be lost in a later power failure, unless the next process syncs it first.
//
//	DIR.journal/base/  a copy of DIR taken when the journal was started; treated as synced
//	DIR.journal/0      the operations of the first process, encoded with encoding/gob
//	DIR.journal/1      the operations of the second process, and so on
//
// An operation is recorded after it succeeds and before it returns. If the process is killed
// between the operation and its record, the operation is treated as if it had never happened: the
// next process rebuilds the directory from the journal, which rolls it back. Rebuilding also
// discards any changes that a test made to the directory directly, unless the test calls [Forget].
//
// # Limitations
//
// The directory entry of the data directory itself, and everything outside the data directory, is
// treated as durable. The journal keeps growing until the next call to Cut or Forget.
package faultfs
