// Package types registers VegaDB's data types and builds the table of all commands from them.
//
// Each data type has its own subpackage, which contains its commands, their keyspace event names,
// its DUMP format and its tests. The subpackages never import one another. They share
// internal/parse for parsing arguments and internal/collection for working with elements. Package
// keys implements the commands that apply to keys of any type.
//
// # Adding a command
//
//   - Add a command.Spec with a Do function to the list in the type's package (see command.Call).
//     If the command resembles an existing one, set Spec.Like and specify only the fields that
//     differ.
//   - Add cases to that package's testdata/conformance directory, and record the expected replies
//     from a real Redis server (see commandtest.Conformance).
//   - Assign a cluster version to the new command or option, as described in CONTRIBUTING.md.
//   - If the command's work, reply or stored data can be much larger than its request, make the
//     command account for them (see command.Limits).
//   - Run go test ./internal/types -update to regenerate docs/commands.md.
//
// # Adding a type
//
// Create a package with a function that returns a command.Type. Package bloom is an example of a
// type that is stored as a blob, and package json of a type that is stored as a collection.
//
// Outside the new package, update the list in all.go, the kinds in package store (all eight are in
// use; see docs/design/engine.md) and the list of modules in package rdb. The type also needs a
// cluster version. The log, snapshots, backups and the console work without changes.
//
// TestSmallChange in test/embedded requires a case for the new type. It checks that no request
// copies a whole value in order to access a small part of it.
package types
