// Package putback performs the last step of an undo. Package undo reconstructs an earlier state of
// the data as a backup, and this package writes the keys of that backup into a running cluster.
//
//	result, err := putback.Put(ctx, client, b, putback.Options{StopOnConflict: true, Now: time.Now})
//	if err != nil {
//		return err
//	}
//	defer result.Close()
//
// It is separate from package undo because a server that imports an archive needs only the
// reconstruction.
//
// # Conflicts
//
// Put first compares the backup with the cluster, without changing anything. A key that exists in
// both with another value or expiry is different. A different key is a conflict if it was lost and
// then written again, or if it is a counter that is lower than it was. Conflicts are dangerous
// because the keys around them are restored and they are not: a counter that has restarted at 1
// hands out the IDs of restored orders.
//
// # Concurrent writers
//
// Clients may write between the comparison and the last write of Put. In KeepPresent mode:
//
//   - Each write takes effect only if its key is still missing, so no client's write is replaced.
//   - A key that a client creates first is compared afterward, and is reported as a late conflict
//     unless it equals the old key.
//   - Counters, which are strings that hold an integer, are written before all other keys. If one of
//     them has a late conflict, StopOnConflict leaves the other keys unwritten.
//
// A client's write to a key that Put has already compared or written is an ordinary write after the
// undo, and is not reported.
//
// # Memory
//
// Put holds the names of the backup's keys outside the Go heap, and about 100 bytes more for each
// different key. Values and the cluster's other keys are streamed.
package putback
