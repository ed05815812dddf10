// Package fork divides the table of a partition when it is split. It has the work that is done under the
// partition's lock, or that other users of the table must know about. Package split decides when each step
// happens, and describes the protocol.
//
// Each partition has a [Parent]. A key that moves to the new partition, the child, goes through three states:
//
//	before the split's entry   the parent serves it; a [Mirror] keeps a copy in the child's table up to date
//	at the entry               Parent.AfterApply completes the copy, and returns the child as a [Fork]
//	after the entry            the child serves it; the parent's table has it until Parent.DropMoved
//
// Without a mirror, for example after a restart, [Fork.Fill] moves the keys. It reads them from a copy-on-write
// view that was taken at the entry.
//
// Deleting the moved keys can take seconds. Meanwhile they count neither as keys of the parent
// ([Parent.Databases]) nor for the memory limit ([Fork.SetDuplicateBytes]).
//
// # Goroutines and locks
//
// The package starts no goroutine. Its only lock, Parent.mu, guards the counts of moved keys, and is taken
// before the locks of the table's stripes. The mirror is guarded by the lock of the partition, which the
// callers of AfterApply, BeginMirror, Mirrors and AbortMirror hold.
package fork
