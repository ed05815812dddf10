// Package admin executes the requests of administrators: drain or remove a node, pause moves, split a
// partition, change a setting of the cluster, and so on. docs/protocol.md describes them under ADMIN.
//
//	reply, err := executor.Execute(ctx, []byte(`{"op":"pause"}`))
//
// Any node can execute any request. Most requests become one command of the meta group, and return when it is
// committed. Their effects follow later: for example, the replicas of a drained node move away over minutes.
// The front end has checked the rights of the user, and writes the audit log.
//
// The package has no goroutines and no locks.
package admin
