// Package definitions has the definitions of a database's search indexes: their encoding, and the commands that
// change them.
//
//	set, err := definitions.Decode(value)
//	err = set.Change("ft.create", args, authorize)
//	value = set.Encode()
//
// All definitions of a database are one string, under the key database.IndexKey. So the log, backups, the archive,
// a standby and an undo treat them like any other key, FLUSHDB removes them, and SWAPDB takes them along. The
// engine makes a change atomic in the same way as a script: its log entry checks the key's version, and sets the
// new value. Therefore no replica parses a schema when it applies its log.
//
// # Format
//
//	value   database.DefinitionsMark, then each index in the order of its creation
//	index   its name, the number of arguments, each argument, the number of aliases, each alias
//
// Numbers are varints, and each string follows its length. The arguments are those of FT.CREATE after the name,
// followed by the fields of each FT.ALTER, as schema.Normalize returns them.
// The last byte of the mark is the version of the format.
package definitions
