package database

import "strings"

// Each database stores its search index definitions in a single string value under a hidden key,
// which only administrators may access.
//
// Permission checks see only the key's name, and release 0.1.0 did not reserve any names. The name
// therefore ends in random digits, so that it cannot collide with an application's existing key. As
// a further safeguard, the value is treated as index definitions only if it starts with
// DefinitionsMark.
const (
	// IndexTag is the hash tag of the hidden key. A key whose entire name is IndexTag is an
	// ordinary key.
	IndexTag        = "vegadb:indexes"
	IndexKeyName    = "{" + IndexTag + "}:6b1f0c9e47d2a835"
	DefinitionsMark = "\x00\xffVegaDB index definitions\x9d\x3c\xe1\x57\x01"
)

// IndexKey returns the stored key that holds the index definitions for database db. The keys for
// all databases have the same slot.
func IndexKey(db int) []byte { return AppendKey(nil, db, []byte(IndexKeyName)) }

// IsIndexKey reports whether stored is the IndexKey of any database.
func IsIndexKey(stored []byte) bool {
	switch len(stored) - len(IndexKeyName) {
	case prefixLen:
		return prefixOf(stored) > 0 && string(stored[prefixLen:]) == IndexKeyName
	case MaxPrefixBytes:
		return hasKeyRole(stored) && string(stored[MaxPrefixBytes:]) == IndexKeyName
	}
	return string(stored) == IndexKeyName
}

// IsDefinitions reports whether a stored key and its string value hold a database's index
// definitions.
func IsDefinitions(stored, value []byte) bool {
	return IsIndexKey(stored) && strings.HasPrefix(string(value), DefinitionsMark)
}
