package database

import (
	"bytes"
	"strings"
)

// All databases share one table. This file converts between a client's key and its "stored key" in
// that table. The package comment describes the forms of stored keys.

const (
	// Low is the number of databases that every release has, and that exist unless the databases
	// setting is raised. The databases from Low upward are called high databases.
	Low = 16
	// Max is the largest possible number of databases. A database number therefore fits in 16 bits.
	Max = 1 << 16
)

// All can be passed in place of a database number to select every database.
const All = -1

const (
	keyMarker = "\x00db"
	hexDigits = "0123456789abcdef"
	prefixLen = len(keyMarker) + 1

	// A stored key is reserved if it begins with reservedMark and a byte below reservedKinds.
	reservedMark  = keyMarker + "-staging-"
	reservedKinds = 2 * Low

	// A long prefix consists of longMark, a role and the database number as four hexadecimal digits.
	longMark = reservedMark + "\x1f\x1e"
	// The roles are a client's key, and the first and second staging key for it.
	roleKey, roleValue, roleBuffer = '#', 'v', 'b'

	// Mark begins every stored key that is not Plain, and so all keys outside database 0.
	Mark = keyMarker
	// HighMark begins the stored keys of all high databases.
	HighMark = longMark + string(roleKey)
	// StagingPrefix begins the first staging key of every key in database 0.
	StagingPrefix = reservedMark + "\x00"
	// MaxPrefixBytes is the length of the longest prefix that AppendKey adds.
	MaxPrefixBytes = len(HighMark) + 4
)

// AppendKey appends the stored form of key in database db to dst and returns the extended slice.
func AppendKey(dst []byte, db int, key []byte) []byte {
	if db >= Low {
		dst = appendLongPrefix(dst, roleKey, db)
	} else if db != 0 || !Plain(key) {
		dst = append(append(dst, keyMarker...), hexDigits[db])
	}
	return append(dst, key...)
}

func appendLongPrefix(dst []byte, role byte, db int) []byte {
	dst = append(dst, longMark...)
	return append(dst, role, hexDigits[db>>12], hexDigits[db>>8&15], hexDigits[db>>4&15], hexDigits[db&15])
}

// longPrefixOf decodes the long prefix of a stored key. The role is 0 if there is no such prefix.
func longPrefixOf(stored []byte) (role byte, db int) {
	if len(stored) < MaxPrefixBytes || string(stored[:len(longMark)]) != longMark {
		return 0, 0
	}
	for _, c := range stored[len(HighMark):MaxPrefixBytes] {
		digit := strings.IndexByte(hexDigits, c)
		if digit < 0 {
			return 0, 0
		}
		db = db<<4 | digit
	}
	role = stored[len(longMark)]
	if role == roleValue || role == roleBuffer || (role == roleKey && db >= Low) {
		return role, db
	}
	return 0, 0
}

// Plain reports whether a key in database 0 is stored unchanged, without a prefix.
func Plain(key []byte) bool { return len(key) == 0 || key[0] != keyMarker[0] || !ambiguous(key) }

// ambiguous reports whether a key in database 0 must be escaped. That is the case if, after any
// leading "\x00db0" prefixes are removed, it looks like a reserved key or a stored key of another
// database.
//
// For example, "\x00db3a" looks like the key "a" in database 3, so it is stored as
// "\x00db0\x00db3a". A client could use that string as a key too, so it is escaped in turn. In
// contrast, "\x00db0a" is stored unchanged, because "a" is never escaped and nothing else is stored
// that way.
func ambiguous(key []byte) bool {
	for {
		switch digit := prefixOf(key); {
		case IsReserved(key):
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
// clients see, which is a subslice of stored. For a staging key, the number is Max or higher.
func Split(stored []byte) (db int, key []byte) {
	if Plain(stored) {
		return 0, stored
	}
	if IsReserved(stored) {
		return splitReserved(stored)
	}
	return prefixOf(stored), stored[prefixLen:]
}

// Of returns the database of a stored key, as Split does.
func Of(stored []byte) int {
	db, _ := Split(stored)
	return db
}

// splitReserved is Split for a reserved key. The two staging keys of each database have numbers of
// their own, so that they hash differently.
func splitReserved(stored []byte) (db int, key []byte) {
	switch role, db := longPrefixOf(stored); role {
	case roleKey:
		return db, stored[MaxPrefixBytes:]
	case roleValue:
		return Max + 2*db, stored[MaxPrefixBytes:]
	case roleBuffer:
		return Max + 2*db + 1, stored[MaxPrefixBytes:]
	}
	kind := int(stored[len(reservedMark)])
	return Max + 2*(kind%Low) + kind/Low, stored[len(reservedMark)+1:]
}

// IsReserved reports whether stored is in the range in which releases up to 0.4.0 never stored a
// client's key. Such a key is either a staging key or a key of a high database.
func IsReserved(stored []byte) bool {
	return len(stored) > len(reservedMark) && stored[0] == keyMarker[0] &&
		string(stored[:len(reservedMark)]) == reservedMark && stored[len(reservedMark)] < reservedKinds
}

// IsHigh reports whether stored is a client's key in a high database.
func IsHigh(stored []byte) bool {
	return len(stored) >= MaxPrefixBytes && stored[0] == keyMarker[0] && hasKeyRole(stored)
}

func hasKeyRole(stored []byte) bool {
	role, _ := longPrefixOf(stored)
	return role == roleKey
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
	if db == 0 {
		return []string{prefix, keyMarker + "0" + prefix}
	}
	return []string{string(Prefix(db)) + prefix}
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
// For a staging key, Split returns the real key, so a staging key has the same slot as its real key.

// StagingKeys returns the two staging keys of a stored key. The first holds the value assembled so
// far. The second buffers the bytes of an entry that has not arrived completely.
func StagingKeys(stored []byte) (first, second []byte) {
	db, key := Split(stored)
	first = append(append([]byte(reservedMark), byte(db)), key...)
	second = bytes.Clone(first)
	second[len(reservedMark)] += Low
	// The second key of database 15 can look like a long prefix, and must then have a real one.
	if role, _ := longPrefixOf(second); db >= Low || role != 0 {
		first = append(appendLongPrefix(nil, roleValue, db), key...)
		second = append(appendLongPrefix(nil, roleBuffer, db), key...)
	}
	return first, second
}

// IsStaging reports whether stored is a staging key.
func IsStaging(stored []byte) bool { return IsReserved(stored) && !hasKeyRole(stored) }
