// Package database maps the keys of Redis's numbered databases to the keys of one table.
//
//	database 0   user:1   is stored as   user:1
//	database 3   user:1   is stored as   \x00db3user:1     the digit is hexadecimal
//
// Two keys of different databases never have the same stored key, and every stored key is a key of
// one database, or a staging key (see StagingKeys). A key of database 0 that looks like the stored key of another database gets one
// more prefix, with the digit 0.
//
// The functions of package ring ignore the prefix, so equal keys of all databases have the same slot.
package database
