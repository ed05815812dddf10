// Package keys implements the commands that work on keys of any type, such as DEL, EXPIRE, RENAME,
// DUMP and SORT.
//
// When a command depends on the type of a value, as TYPE, DUMP and OBJECT ENCODING do, it delegates
// to that type's command.Type. A few commands, such as SCAN and MIGRATE, are only declared here and
// are executed by the engine or the server.
package keys
