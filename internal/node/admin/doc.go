// Package admin executes administrative requests, such as draining or removing a node, pausing
// replica moves, splitting a partition, or changing a cluster setting. docs/protocol.md describes
// the requests under ADMIN.
//
//	reply, err := executor.Execute(ctx, []byte(`{"op":"pause"}`))
//
// Any node can execute any request. Most requests are translated into a single command for the meta
// group (see package metagroup), and return once that command is committed. The effects follow
// asynchronously. For example, moving the replicas off a drained node can take minutes.
//
// The caller is responsible for checking the user's permissions and for writing the audit log.
//
// The package starts no goroutines and uses no locks.
package admin
