package store

import (
	"slices"

	"github.com/prakashpandey/vegadb/internal/base/database"
)

// The definitions of a database's search indexes (see FT.CREATE) are stored in the table as a
// string entry that is hidden from clients. The entry is recognized by its reserved key,
// database.IndexKey, together with a marker at the start of its value. This file lets callers
// identify such entries, for example to protect them from eviction and to exclude them from key
// counts.

// Definitions returns the entry's value if this is the hidden entry that stores a database's search
// index definitions, and nil otherwise. The result is valid only as long as the entry.
func (e *Entry) Definitions() []byte {
	if e.Kind != KindString || !database.IsIndexKey(e.Key) {
		return nil
	}
	// Read through Blob, because e.Value is not usable if the string is compressed.
	blob := e.Blob()
	if value := blob.Read(0, blob.Len()); database.IsDefinitions(e.Key, value) {
		return value
	}
	return nil
}

// WithDefinitions returns the databases whose search index definitions are stored in this table. It
// considers only database db, unless db is database.All. Each of those databases has one more entry
// than its clients can see. The caller must not hold a stripe lock.
func (t *Table) WithDefinitions(db int) []int {
	// A key has the same stripe in every database; see hashKey.
	s, _ := t.LockKey([]byte(database.IndexKeyName))
	defer s.Unlock()
	candidates := []int{db}
	if db == database.All {
		candidates = s.shard.databases()
	}
	var e Entry
	var key []byte
	return slices.DeleteFunc(candidates, func(db int) bool {
		key = database.AppendKey(key[:0], db, []byte(database.IndexKeyName))
		return !s.Find(t.Hash(key), key, &e) || e.Definitions() == nil
	})
}
