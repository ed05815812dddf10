// Package metadata lists what belongs to a database besides its keys: function libraries and the
// definitions of search indexes. A scan does not return them, so a tool that copies a database
// could drop them unnoticed. Every such tool must either keep each kind in a [Set] or tell the
// user that it left it out.
//
//	set, unread := metadata.Read(ctx, db)
//	err := set.WriteRDB(w)
//	warn(unread, set.UnknownToRedis()) // or set.All(), if the format cannot store any of them
//
// To add a kind, add a field to Set and handle it in each of Set's methods.
//
// Backups, the archive and standbys copy whole partitions, which contain the index definitions as
// hidden keys, and they store the libraries next to the partitions. Users and settings are not
// part of a Set, because only backups and archives carry them: see backup.Setup.
package metadata
