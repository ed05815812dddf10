// Package fork divides a partition's table when the partition is split. It contains the parts of a
// split that run under the partition's lock, or that other users of the table need to know about.
// Package split decides when each step happens and documents the protocol.
//
// The partition being split is the parent, and the new partition is the child. The split takes
// effect when the split entry in the parent's log is applied. Each partition has a [Parent], which
// tracks its splits. A key that moves to the child goes through three states:
//
//   - Before the split entry, the parent serves the key, and a [Mirror] keeps a copy in the child's
//     table up to date.
//   - At the split entry, [Parent.AfterApply] completes the copy and returns the child as a [Fork].
//   - After the split entry, the child serves the key. The key also remains in the parent's table
//     until [Parent.DropMoved] deletes it.
//
// If there is no mirror, for example after a restart, [Fork.Fill] moves the keys instead. It reads
// them from a copy-on-write view that was taken at the split entry.
//
// Deleting the moved keys can take seconds. During that time they are excluded from the parent's
// key counts (see [Parent.Databases]) and do not count against the memory limit (see
// [Fork.SetDuplicateBytes]).
//
// # Goroutines and locks
//
// The package does not start goroutines. Its only lock, Parent.mu, guards the counts of moved keys,
// and must be acquired before the table's lock stripes. The mirror is guarded by the partition's
// lock, which callers of AfterApply, BeginMirror, Mirrors and AbortMirror must hold.
package fork
