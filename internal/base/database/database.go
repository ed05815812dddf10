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

// ambiguous reports whether key is a staging key or the stored key of another database, after any number of prefixes
// of database 0.
func ambiguous(key []byte) bool {
	for {
		switch digit := prefixOf(key); {
		case IsStaging(key):
			return true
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
	if IsStaging(stored) {
		return Count + int(stored[len(stagingMark)]), stored[len(stagingMark)+1:]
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

// StoredPrefixes returns prefixes that together match the stored keys of all keys of a database that start with a
// prefix. They may also match keys of other databases.
func StoredPrefixes(db int, prefix string) []string {
	marked := mark + digits[db:db+1] + prefix
	if db == 0 {
		return []string{prefix, marked}
	}
	return []string{marked}
}

// A large value is built under staging keys, before one step gives it its real name: see
// command.Stage. A table, a snapshot and a split treat these keys like any others. But they belong to no
// database of the clients, so no client can name, list or count them.
//
//	the key user:1 of database 3 has the staging keys   \x00db-staging-\x03user:1   and   \x00db-staging-\x13user:1
//
// For such a key, Split returns Count or a higher number. So it has the slot of its real key.

const (
	stagingMark = mark + "-staging-"
	// stagingNumbers is how many numbers Split can return for staging keys: two for each database.
	stagingNumbers = 2 * Count
)

// StagingKeys returns the two staging keys of a stored key.
func StagingKeys(stored []byte) (first, second []byte) {
	db, key := Split(stored)
	first = append(append([]byte(stagingMark), byte(db)), key...)
	second = bytes.Clone(first)
	second[len(stagingMark)] += Count
	return first, second
}

// IsStaging reports whether a stored key is one of StagingKeys.
func IsStaging(stored []byte) bool {
	return len(stored) > len(stagingMark) && stored[0] == mark[0] &&
		string(stored[:len(stagingMark)]) == stagingMark && stored[len(stagingMark)] < stagingNumbers
}
