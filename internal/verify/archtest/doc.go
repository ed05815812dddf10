// Package archtest contains no product code. Its tests enforce the structure of the module.
//
//	go test ./internal/verify/archtest
//
// Imports point in one direction:
//
//	cmd → servercmd → vegadb → server, admin → node → datadir → replica, meta, wal, snapshot → command →
//	store, ring, wire, resp → vfs, invariants
//
// config and auth use only vfs and invariants. client, the public Go client, shares only the protocol
// (wire), the slots (ring) and the use of sockets (network) with the server.
//
// The rules are tables in layers.go. The tests read only the source text (go/parser), so they need no
// network and no build. A package that is missing in the tables fails the tests: add it to a layer.
//
// Other tests check the language and the pages. Comments, messages and pages must not contain phrases that
// have confused readers (language_test.go). Links must have a target, and tests named on a page must exist.
// docs/reliability.md must list every fault with a command that runs its tests.
package archtest
