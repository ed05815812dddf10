package database

import "strings"

// Each database keeps the definitions of its search indexes in one string, which clients do not see. Only
// administrators may use its key. Rights depend on the name alone, and release 0.1.0 has reserved no names, so the
// name ends in random digits that no application can have chosen. For the same reason, the key counts as
// definitions only if its value starts with DefinitionsMark.
const (
	// IndexTag is the hash tag of the key. A key with just this name is an ordinary one.
	IndexTag        = "vegadb:indexes"
	IndexKeyName    = "{" + IndexTag + "}:6b1f0c9e47d2a835"
	DefinitionsMark = "\x00\xffVegaDB index definitions\x9d\x3c\xe1\x57\x01"
)

// IndexKey returns the stored key for the definitions of a database. All of these keys have the same slot.
func IndexKey(db int) []byte { return AppendKey(nil, db, []byte(IndexKeyName)) }

// IsIndexKey reports whether a stored key is the IndexKey of a database.
func IsIndexKey(stored []byte) bool {
	if len(stored) == prefixLen+len(IndexKeyName) && prefixOf(stored) > 0 {
		stored = stored[prefixLen:]
	}
	return string(stored) == IndexKeyName
}

// IsDefinitions reports whether a stored key with this string as its value has the definitions of a database.
func IsDefinitions(stored, value []byte) bool {
	return IsIndexKey(stored) && strings.HasPrefix(string(value), DefinitionsMark)
}
