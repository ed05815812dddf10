package database

import "bytes"

// All 16 Redis databases share one table. This file converts between a client's key and its "stored
// key" in that table, which is prefixed with "\x00db" and the database number in hexadecimal. Keys
// in database 0 have no prefix unless they would be ambiguous without one.

// Count is the number of databases. They are numbered from 0 to 15.
const Count = 16

// All can be passed in place of a database number to select every database.
const All = -1

const (
	keyMarker = "\x00db"
	hexDigits = "0123456789abcdef"
	prefixLen = len(keyMarker) + 1
)

// AppendKey appends the stored form of key in database db to dst and returns the extended slice.
func AppendKey(dst []byte, db int, key []byte) []byte {
	if db != 0 || !Plain(key) {
		dst = append(append(dst, keyMarker...), hexDigits[db])
	}
	return append(dst, key...)
}

// Plain reports whether a key in database 0 is stored unchanged, without a prefix.
func Plain(key []byte) bool { return len(key) == 0 || key[0] != keyMarker[0] || !ambiguous(key) }

// ambiguous reports whether a key in database 0 must be escaped. That is the case if, after any
// leading "\x00db0" prefixes are removed, it looks like a staging key (see below) or a stored key
// of another database.
//
// For example, "\x00db3a" looks like the key "a" in database 3, so it is stored as
// "\x00db0\x00db3a". A client could use that string as a key too, so it is escaped in turn. In
// contrast, "\x00db0a" is stored unchanged, because "a" is never escaped and nothing else is stored
// that way.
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
		// The prefix is that of database 0, so remove it and check the rest.
		key = key[prefixLen:]
	}
}

// prefixOf returns the database number in the prefix of key, or -1 if key has no prefix.
func prefixOf(key []byte) int {
	if len(key) < prefixLen || string(key[:len(keyMarker)]) != keyMarker {
		return -1
	}
	return bytes.IndexByte([]byte(hexDigits), key[len(keyMarker)])
}

// Split is the inverse of AppendKey. It returns the database of a stored key and the key that
// clients see, which is a subslice of stored.
func Split(stored []byte) (db int, key []byte) {
	if Plain(stored) {
		return 0, stored
	}
	if IsStaging(stored) {
		return Count + int(stored[len(stagingMark)]), stored[len(stagingMark)+1:]
	}
	return prefixOf(stored), stored[prefixLen:]
}

// Prefix returns the prefix shared by all stored keys in database db. It is empty for database 0.
func Prefix(db int) []byte {
	if db == 0 {
		return nil
	}
	return AppendKey(nil, db, nil)
}

// StoredPrefixes returns a set of stored-key prefixes that together cover every key in database db
// that starts with prefix. They may also match keys in other databases.
func StoredPrefixes(db int, prefix string) []string {
	marked := keyMarker + hexDigits[db:db+1] + prefix
	if db == 0 {
		return []string{prefix, marked}
	}
	return []string{marked}
}

// A large value is assembled under staging keys and then moved to its real key in a single step
// (see command.Stage). Tables, snapshots and partition splits treat staging keys like any other
// key. However, staging keys are outside every database that clients can select, so clients cannot
// access, list or count them.
//
// For example, the key user:1 in database 3 has these two staging keys:
//
//	\x00db-staging-\x03user:1
//	\x00db-staging-\x13user:1
//
// For a staging key, Split returns the real key and a database number of Count or higher. A staging
// key therefore has the same slot as its real key.

const (
	stagingMark = keyMarker + "-staging-"
	// numStagingDBs is the number of pseudo-databases used for staging keys, two for each real
	// database.
	numStagingDBs = 2 * Count
)

// StagingKeys returns the two staging keys of a stored key. The first holds the value assembled so
// far. The second buffers the bytes of an entry that has not arrived completely.
func StagingKeys(stored []byte) (first, second []byte) {
	db, key := Split(stored)
	first = append(append([]byte(stagingMark), byte(db)), key...)
	second = bytes.Clone(first)
	second[len(stagingMark)] += Count
	return first, second
}

// IsStaging reports whether stored is a staging key.
func IsStaging(stored []byte) bool {
	return len(stored) > len(stagingMark) && stored[0] == keyMarker[0] &&
		string(stored[:len(stagingMark)]) == stagingMark && stored[len(stagingMark)] < numStagingDBs
}
