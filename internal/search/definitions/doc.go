// Package definitions encodes the definitions of a database's search indexes, and implements the
// commands that change them.
//
//	value, err := editor.Change(value, "ft.create", args, authorize)
//	set, err := definitions.Decode(value)
//
// All of a database's definitions are stored as one string value under the key database.IndexKey.
// As a result, the log, backups, the archive, standbys and undo handle them like any other key,
// FLUSHDB deletes them, and SWAPDB moves them with the data. The engine makes a change atomic in
// the same way as a script: the log entry checks the key's version and sets the new value. Replicas
// therefore never have to parse a schema when they apply the log.
//
// # Format
//
//	value   database.DefinitionsMark, followed by each index in creation order
//	index   name, argument count, arguments, alias count, aliases
//
// Counts are varints, and each string is prefixed with its length. The arguments are the FT.CREATE
// arguments after the index name, followed by the fields added by each FT.ALTER, in the form that
// schema.Normalize returns. The last byte of the mark is the format version.
package definitions
