// Package archtest contains no product code. Its tests enforce the structure of the module.
//
//	go test ./test/archtest
//
// Imports point in one direction:
//
//	cmd → vegadb → server → engine → node → cluster → command → storage → protocol → base
//
// The data types (types/...) import command, and never each other. client, the public Go client,
// shares only the protocol, the slots (ring) and package base with the server.
//
// The rules are tables in folders.go. A new package gets the rule of its folder. The tests read
// only the source text (go/parser), so they need no network and no build.
//
// Other tests check the documentation. Links must have a target, and tests named on a page must exist.
// docs/reliability.md must list every fault with a command that runs its tests.
// style_test.go limits the length of lines and the effects of one statement.
// commands_test.go rejects code that compares the name or group of a command with a string.
// A test is named Test<Subject>_<Promise>.
package archtest
