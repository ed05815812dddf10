package store

import "github.com/prakashpandey/vegadb/internal/base/database"

// Definitions returns the entry's value if this is the hidden entry that stores a database's search
// index definitions, and nil otherwise. The result is valid only as long as the entry.
func (e *Entry) Definitions() []byte {
	if e.Kind != KindString || !database.IsIndexKey(e.Key) {
		return nil
	}
	blob := e.Blob()
	if value := blob.Read(0, blob.Len()); database.IsDefinitions(e.Key, value) {
		return value
	}
	return nil
}

// WithDefinitions returns the databases whose search index definitions are stored in this table.
// Each of those databases has one more entry than its clients can see.
func (t *Table) WithDefinitions() (databases []int) {
	var e Entry
	for db := range database.Count {
		key := database.IndexKey(db)
		s, h := t.LockKey(key)
		if s.Find(h, key, &e) && e.Definitions() != nil {
			databases = append(databases, db)
		}
		s.Unlock()
	}
	return databases
}
