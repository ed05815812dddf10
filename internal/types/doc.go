// Package types lists the data types, and builds the table of all commands from them.
//
// Each type is a folder with its commands, the names of their events, its format in DUMP, and its
// tests. The folders never import each other. They share internal/parse for arguments, and
// internal/collection for elements. Folder keys has the commands for keys of any type.
//
// # Adding a command
//
// Add a command.Spec with a function Do to the list in its folder; see command.Call. With
// Spec.Like, it has only what differs from another command. Add cases to testdata/conformance there,
// and let a real Redis write the replies (see commandtest.Conformance).
// Then go test ./internal/types -update writes docs/commands.md. A new command or option needs a cluster
// version: see CONTRIBUTING.md. If the command can cause much more work, reply or data than its
// request has bytes, it must count them: see command.Limits.
//
// # Adding a type
//
// Make a folder with a function that returns a command.Type. Outside it, these change: the list in
// all.go, the kinds in package store (all eight are in use: see docs/decisions/0052), and the list
// of modules in package rdb. The type needs a cluster version. The log, snapshots,
// backups and the console need no change. TestSmallChange in test/embedded demands a row for the new
// type, and checks that no request copies a value to use a small part.
// Folder bloom is the example of a blob, json of a collection.
package types
