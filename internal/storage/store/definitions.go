package store

import "github.com/prakashpandey/vegadb/internal/base/database"

// Definitions returns the value of an entry that has the definitions of a database's search indexes. It returns nil
// for any other entry. The result is a view.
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

// WithDefinitions returns the databases whose definitions are in the table. Each of them has one entry more
// than its clients see.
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
