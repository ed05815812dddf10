// Package putback performs the last step of an undo. Package undo reconstructs an earlier state of
// the data as a backup, and this package writes the keys of that backup into a running cluster.
//
//	result, err := putback.Put(ctx, client, b, putback.Options{Mode: putback.Overwrite, Now: time.Now})
//
// It is separate from package undo because a server that imports an archive needs only the
// reconstruction.
package putback
