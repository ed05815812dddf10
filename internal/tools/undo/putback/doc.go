// Package putback writes the keys of an earlier state, which package undo has made, into a running cluster.
//
//	result, err := putback.Put(ctx, client, b, putback.Options{Mode: putback.Overwrite, Now: time.Now})
//
// It is apart from package undo, because a server that imports an archive needs only that one.
package putback
