// Package faultfs injects faults into the disk and the clock of a built server. Tests with real processes
// use it. Releases do not contain it.
//
// # How it gets into a server
//
// Command faultyserver, next to this package, runs the command of vega-server with this disk and clock.
// It behaves like any other server unless the environment variable [Variable] contains
// the path of a unix socket. A test listens on this socket ([Listen]). The server gets its [Orders] from
// the test before it uses its data directory, and obeys new orders immediately. If the socket closes, the last
// orders stay active.
//
//	c, err := faultfs.Listen(socket)
//	rule := faultfs.Rule{Kinds: []vfs.Kind{vfs.OpSync}, Action: faultfs.Fail, Errno: syscall.EIO}
//	c.Order(faultfs.Orders{Rules: []faultfs.Rule{rule}})
//
// # What it can do
//
//   - A [Rule] applies to the Nth operation of a kind, on files that match a pattern. The operation fails
//     with an error of the operating system, is delayed, or ends the process like
//     SIGKILL, before or after the operation.
//   - [Orders] can change the wall clock. The monotonic clock does not change.
//   - A power cut: after the process has ended, [Cut] removes unsynced data from the data directory.
//
// # What a power cut leaves
//
// The server works on real files, and also writes each change into a journal next to the data directory. Cut
// replays the journal on a [vfs.Mem], cuts the power of that, and writes the result back. So real processes
// and the simulator have the same model of a disk: see package vfs. The model works across processes: if a
// killed process has not synced its data, a later power cut can lose it, unless the next process syncs it.
//
//	DIR.journal/base/  a copy of DIR from the start of the journal; it counts as synced
//	DIR.journal/0      the operations of the first process, in the format of encoding/gob
//	DIR.journal/1      those of the next process, and so on
//
// An operation is recorded after it has succeeded and before it returns. If the process is killed in between,
// the operation counts as not done, and the next process undoes it. That also undoes changes that a test has
// made by hand, unless the test calls [Forget].
//
// # Left out
//
// The name of the data directory itself, and everything outside of it, counts as durable. The journal grows
// until the next Cut or Forget.
package faultfs
