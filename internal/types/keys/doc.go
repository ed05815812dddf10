// Package keys has the commands for keys of any type: DEL, EXPIRE, RENAME, DUMP, SORT and others.
// It gets what differs between types from command.Type.
package keys
