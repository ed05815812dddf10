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
//	c.Order(faultfs.Orders{Rules: []faultfs.Rule{{Kinds: []vfs.Kind{vfs.OpSync}, Action: faultfs.Fail, Errno: syscall.EIO}}})
//
// # What it can do
//
//   - A [Rule] applies to the Nth operation of a kind, on files that match a pattern. The operation fails
//     with an error of the operating system, is delayed, or ends the process like
//     SIGKILL, before or after the operation.
//   - [Orders] can change the wall clock. The monotonic clock does not change.
//   - A power cut: in [ShadowDir], next to the data directory, the server keeps a copy of the synced data.
//     After the process has ended, [Cut] changes the data directory to the state after a power cut.
//
// # What a power cut leaves
//
// The model is the same as in package vfs. Synced data stays. Of unsynced data nothing survives, or a
// random part in sectors of 512 bytes. A name survives if its directory was synced. The model works across
// processes: if a killed process has not synced its data, a later power cut can lose it, unless the next
// process syncs it.
//
//	DIR.shadow/live/I   a hard link to each file of DIR, named by its inode number I, so that the number is not reused
//	DIR.shadow/kept/I   its contents after a power cut
//	DIR.shadow/tree/    the names after a power cut: hard links to files of kept
//
// The server copies the data of a sync into the shadow after the sync has succeeded and before it returns.
// If the process is killed in between, the sync counts as not done, or as partly done, which can also
// happen on a real disk.
//
// # Left out
//
// The name of the data directory itself, and everything outside of it, counts as durable. A rename between
// directories is not atomic. Cut considers only the last state of each name, not the states between two
// changes.
package faultfs
