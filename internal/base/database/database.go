// Package database maps the keys of Redis's numbered databases to the keys of one table.
//
//	database 0   user:1   is stored as   user:1
//	database 3   user:1   is stored as   \x00db3user:1     the digit is hexadecimal
//
// Two keys of different databases never have the same stored key, and every stored key is a key of
// one database: a key of database 0 that looks like the stored key of another database gets one
// more prefix, with the digit 0.
//
// The functions of package ring ignore the prefix, so equal keys of all databases have the same slot.
package database

import "bytes"

// Count is the number of databases: 0 to 15.
const Count = 16

// All stands for all databases where a function takes the number of one.
const All = -1

const (
	mark      = "\x00db"
	digits    = "0123456789abcdef"
	prefixLen = len(mark) + 1
)

// AppendKey appends the stored key for a key of a database.
func AppendKey(dst []byte, db int, key []byte) []byte {
	if db != 0 || !Plain(key) {
		dst = append(append(dst, mark...), digits[db])
	}
	return append(dst, key...)
}

// Plain reports whether a key of database 0 is stored as it is.
func Plain(key []byte) bool { return len(key) == 0 || key[0] != mark[0] || !ambiguous(key) }

// ambiguous reports whether key is the stored key of another database, after any number of prefixes
// of database 0.
func ambiguous(key []byte) bool {
	for {
		switch digit := prefixOf(key); {
		case digit < 0:
			return false
		case digit > 0:
			return true
		}
		key = key[prefixLen:]
	}
}

// prefixOf returns the database in the prefix of a key; -1: it has none.
func prefixOf(key []byte) int {
	if len(key) < prefixLen || string(key[:len(mark)]) != mark {
		return -1
	}
	return bytes.IndexByte([]byte(digits), key[len(mark)])
}

// Split returns the database of a stored key, and the key as clients see it: a part of stored.
func Split(stored []byte) (db int, key []byte) {
	if Plain(stored) {
		return 0, stored
	}
	return prefixOf(stored), stored[prefixLen:]
}

// Prefix returns what the stored keys of a database begin with. For database 0 it is empty.
func Prefix(db int) []byte {
	if db == 0 {
		return nil
	}
	return AppendKey(nil, db, nil)
}
