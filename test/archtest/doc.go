// Package archtest contains tests that enforce the module's architecture and conventions. It is not
// part of the server.
//
//	go test ./test/archtest
//
// The main rule is that imports point in one direction:
//
//	cmd → vegadb → server → engine → node → cluster → command → storage → protocol → base
//
// In addition, the data types (types/...) import package command but never each other. The public
// Go client, package client, shares only the protocol, the slot mapping (ring) and the base
// packages with the server.
//
// The import rules are defined by the tables in folders.go. A new package automatically inherits
// the rule for its directory. The tests only parse source files with go/parser, so they do not need
// to build anything or access the network.
//
// Other tests check the documentation and the coding style:
//
//   - Every link must have a target, and every test that a page mentions must exist.
//   - test/faults/README.md must list every fault, along with a command that runs its tests.
//   - style_test.go limits the length of a line and the number of side effects in one statement.
//   - commands_test.go rejects code that compares a command's name or group with a string.
//   - Test names must have the form Test<Subject>_<Guarantee>.
package archtest
